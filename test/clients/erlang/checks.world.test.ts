// Runs the EUnit tests in this directory, and Erlang's static checks on the client's modules.
import { after, before, describe, it } from 'node:test'
import { type CompiledClient, compileClient } from '../../peers/erlang/client/erlang-client.ts'
import { defaultRelease, missingReleases, pltOf, releases } from '../../support/otp.ts'
import { assertPasses, runEunit } from './checks.ts'

// The release from .ci/otp has Dialyzer, for which Debian needs further packages.
const DIALYZER_OTP = '29'

for (const otp of releases) {
  describe(`the Erlang client on OTP ${otp}`, { skip: missingReleases([otp]) }, () => {
    let client: CompiledClient
    before(async () => {
      client = await compileClient(otp)
    })
    after(() => client?.remove())

    it('calls no undefined or deprecated function', () => {
      assertPasses(otp, client, `[Found || {_, [_ | _]} = Found <- xref:d("${client.directory}")]`)
    })

    if (otp === DIALYZER_OTP) {
      it('passes Dialyzer', () => {
        // xref finds the unknown functions, so the PLT needs only the applications that these modules call most.
        const warnings = `Plt = "${pltOf(otp)}",
          ok = filelib:ensure_dir(Plt),
          element(1, dialyzer:plt_info(Plt)) =:= ok orelse
            dialyzer:run([{analysis_type, plt_build}, {apps, [erts, kernel, stdlib]}, {output_plt, Plt}]),
          Warnings = dialyzer:run([{init_plt, Plt}, {files, ["${client.directory}"]}, {warnings, [no_unknown]}]),
          [dialyzer:format_warning(Warning) || Warning <- Warnings]`
        assertPasses(otp, client, warnings)
      })
    }

    // eunit.slow.test.ts has the default release.
    if (otp !== defaultRelease) it('passes its EUnit tests', () => runEunit(otp, client))
  })
}
