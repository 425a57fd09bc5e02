// Runs the EUnit tests in this directory, and Erlang's static checks on the client's modules.
import { readdirSync } from 'node:fs'
import { after, before, describe, it } from 'node:test'
import {
  type CompiledClient,
  compileClient,
  missingClient,
  sourcesOf,
} from '../../peers/erlang/client/erlang-client.ts'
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
      it('passes Dialyzer', { skip: missingClient('0.4.0') }, async () => {
        // The modules of 0.4.0 were written without Dialyzer.
        const exempt = readdirSync(await sourcesOf('0.4.0'))
        // xref finds the unknown functions, so the PLT needs only the applications that these modules call most.
        const warnings = `Plt = "${pltOf(otp)}",
          ok = filelib:ensure_dir(Plt),
          element(1, dialyzer:plt_info(Plt)) =:= ok orelse
            dialyzer:run([{analysis_type, plt_build}, {apps, [erts, kernel, stdlib]}, {output_plt, Plt}]),
          All = dialyzer:run([{init_plt, Plt}, {files, ["${client.directory}"]}, {warnings, [no_unknown]}]),
          IsChecked = fun({_, {File, _}, _}) -> not lists:member(filename:basename(File), ${JSON.stringify(exempt)}) end,
          [dialyzer:format_warning(Warning) || Warning <- All, IsChecked(Warning)]`
        assertPasses(otp, client, warnings)
      })
    }

    // eunit.slow.test.ts has the default release.
    if (otp !== defaultRelease) it('passes its EUnit tests', () => runEunit(otp, client))
  })
}
