# docker build -f infra/docker/Dockerfile -t rollcall .
FROM --platform=$BUILDPLATFORM node:26-bookworm-slim AS build
WORKDIR /src
COPY package.json package-lock.json ./
# The build needs no install scripts, and the image already has Node.
RUN npm ci --ignore-scripts --no-fund --no-audit
COPY . .
# The same package that `npm pack` builds for a release. Its command is a single bundle without dependencies.
RUN npm pack --pack-destination /tmp && tar -xzf /tmp/rollcall-*.tgz -C /tmp \
  && chmod 755 /tmp/package/dist/agent/cli.js \
  && mkdir -p /tmp/own /tmp/bin && ln -s ../../../opt/rollcall/dist/agent/cli.js /tmp/bin/rollcall

# This stage runs nothing, so it can be cross-built for other CPU architectures without emulation.
FROM node:26-alpine
COPY --from=build /tmp/package /opt/rollcall
COPY --from=build /tmp/bin /usr/local/bin
COPY --from=build --chown=1000:1000 /tmp/own /etc/rollcall
COPY --from=build --chown=1000:1000 /tmp/own /var/lib/rollcall
ENV NODE_ENV=production
# The commands look for rollcall.yaml in the working directory.
WORKDIR /etc/rollcall
# With runAsNonRoot the kubelet accepts only a numeric user.
USER 1000:1000
ENTRYPOINT ["rollcall"]
CMD ["agent"]
