// Preloaded into an agent. At SIGUSR2 it logs how many timers and sockets the process has.
process.on('SIGUSR2', () => {
  const all = process.getActiveResourcesInfo()
  const timers = all.filter((kind) => kind === 'Timeout').length
  const sockets = all.filter((kind) => /^(TCP|UDP|Pipe)/.test(kind)).length
  process.stderr.write(`${JSON.stringify({ type: 'resources', timers, sockets })}\n`)
})
