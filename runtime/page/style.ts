/** The style of a status page. Colour has one meaning: green is healthy, amber is pending, red needs attention. Each also has its own symbol. */
export const STYLE = `:root {
  color-scheme: light dark;
  --page: #f6f7f8;
  --card: #fff;
  --ink: #1b1e22;
  --soft: #5a626c;
  --line: #dfe2e6;
  --there: #cfd5dc;
  --ok: #17704a;
  --wait: #875300;
  --bad: #b9262b;
}
@media (prefers-color-scheme: dark) {
  :root {
    --page: #121417;
    --card: #1a1d21;
    --ink: #e6e8eb;
    --soft: #a0a8b2;
    --line: #2d3238;
    --there: #3d444d;
    --ok: #5cc794;
    --wait: #e3ac4a;
    --bad: #ff8a84;
  }
}
* { box-sizing: border-box; }
body {
  max-width: 1440px;
  margin: 0 auto;
  padding: 0 clamp(16px, 3vw, 40px) 32px;
  background: var(--page);
  color: var(--ink);
  font: 15px/1.5 system-ui, sans-serif;
  font-variant-numeric: tabular-nums;
  overflow-wrap: anywhere;
}
header, footer { display: flex; flex-wrap: wrap; gap: 8px 12px; align-items: center; padding: 16px 0; color: var(--soft); }
header b { margin-right: auto; color: var(--ink); }
footer { gap: 24px; }
h1, h2, h3, p, ul, ol, dl, dd { margin: 0; padding: 0; }
ul, ol { list-style: none; }
h1 { font-size: clamp(20px, 3vw, 28px); font-weight: 650; line-height: 1.25; letter-spacing: -.01em; }
h1 + p { margin-top: 4px; }
h2 { margin-bottom: 12px; font-size: 17px; font-weight: 650; }
h3 { margin: 16px 0 4px; font-size: 15px; font-weight: 600; }
h2 + h3 { margin-top: 0; }
a { color: inherit; text-underline-offset: 3px; }
:focus-visible { outline: 2px solid currentcolor; outline-offset: 2px; }
button, input { padding: 5px 14px; border: 1px solid var(--soft); border-radius: 6px; background: var(--card); color: var(--ink); font: inherit; }
button { cursor: pointer; }
section, form { padding: 20px; border: 1px solid var(--line); border-radius: 10px; background: var(--card); }
.columns, .columns > div { display: grid; gap: 16px; align-content: start; grid-template-columns: minmax(0, 1fr); }
main > * + :is(section, p) { margin-top: 16px; }
.summary { margin-bottom: 16px; }

.soft, time, h3 span, .count { color: var(--soft); font-weight: 400; }
.ok, .wait, .bad { color: var(--ink); }
.ok::before, .wait::before, .bad::before { display: inline-block; width: 1.3em; font-weight: 700; }
.ok::before { content: '\\2713'; color: var(--ok); }
.wait::before { content: '!'; color: var(--wait); }
.bad::before { content: '\\2715'; color: var(--bad); }

#notice:not(:empty) { position: sticky; top: 0; z-index: 1; margin-bottom: 16px; padding: 10px 16px; border-radius: 6px; background: var(--wait); color: var(--card); font-weight: 600; }
.out-of-date { --ok: var(--soft); }
.out-of-date .ok::before { content: '?'; }
.out-of-date section { scroll-margin-top: 100px; }

dl { display: grid; grid-template-columns: repeat(auto-fit, minmax(125px, 1fr)); gap: 16px; margin-top: 20px; }
dl div { display: flex; flex-direction: column-reverse; justify-content: flex-end; }
dt { color: var(--soft); font-size: 13px; }
dd { font-size: 22px; font-weight: 600; line-height: 1.3; }
dd.bad { color: var(--bad); }
.causes { margin: 4px 0 0 1.3em; color: var(--soft); }

.rows > li { padding: 8px 0; border-top: 1px solid var(--line); }
.rows > li:first-child { border-top: 0; }
.rows p { color: var(--soft); }
ol.rows > li { display: grid; grid-template-columns: 84px minmax(0, 1fr); gap: 12px; }
ol.rows p { color: var(--ink); }
summary { padding: 6px 0; cursor: pointer; }
details { border-top: 1px solid var(--line); }
h2 + details { border-top: 0; }
.count { margin-left: 4px; }
.names { columns: 180px; column-gap: 16px; padding-bottom: 8px; color: var(--soft); }
.names li { break-inside: avoid; }
.names time { display: block; font-size: 13px; }
#search { width: 100%; margin-bottom: 12px; }
p + #search { margin-top: 12px; }
.overview { display: grid; gap: 4px 24px; grid-template-columns: repeat(auto-fill, minmax(min(320px, 100%), 1fr)); margin-top: 12px; }
.overview a { font-weight: 600; line-height: 24px; }
.overview span { margin-left: 4px; color: var(--soft); }
.overview .bad span { color: var(--bad); }
.overview + #search { max-width: 420px; margin: 16px 0 0; }
::placeholder { color: var(--soft); }
code, pre { font: 13px/1.6 ui-monospace, monospace; }
pre { margin: 8px 0; padding: 12px; border-radius: 6px; background: var(--page); white-space: pre-wrap; user-select: all; }
.verdict { font-size: 17px; }
.verdict + details, .causes + details { margin-top: 12px; }
.members > li { display: grid; column-gap: 16px; }
.members b { font-weight: 500; }
.members span { color: var(--soft); }
.members p { grid-column: 1 / -1; }
.members code { display: inline-block; padding: 0 6px; border-radius: 4px; background: var(--page); }

.ring { display: grid; gap: 16px; align-items: center; margin: 16px 0; }
.ring svg { width: 100%; max-width: 340px; margin: 0 auto; }
.ring ol { display: grid; gap: 6px; }
.ring li { display: flex; gap: 8px; }
.ring p { font-size: 14px; color: var(--soft); }
.ring path { fill: none; stroke: var(--ok); stroke-width: 1.5; }
.ring .missing { stroke: var(--bad); stroke-width: 2; stroke-dasharray: 6 5; }
.ring .unknown { stroke: var(--wait); stroke-width: 2; stroke-dasharray: 2 4; }
circle { fill: var(--card); stroke: var(--ok); stroke-width: 2; }
.wait circle { stroke: var(--wait); stroke-dasharray: 2 4; }
.bad circle { stroke: var(--bad); stroke-dasharray: 6 5; }
text { fill: var(--ink); font-size: 16px; text-anchor: middle; dominant-baseline: central; }
i { min-width: 1.6em; color: var(--soft); font-style: normal; text-align: right; }

.cells { position: absolute; width: 0; height: 0; }
.matrix { display: grid; grid-template-columns: auto fit-content(40%) minmax(0, 1fr) auto; column-gap: 10px; margin: 16px 0; font-size: 13px; }
.matrix li { display: grid; grid-column: 1 / -1; grid-template-columns: subgrid; align-items: center; line-height: 18px; }
.matrix span { overflow: hidden; text-overflow: ellipsis; white-space: nowrap; }
.matrix svg { width: 100%; height: 16px; }
.matrix b { color: var(--soft); font-weight: 400; }
small { font-size: inherit; }
.key { display: flex; flex-wrap: wrap; gap: 0 12px; margin-bottom: 12px; font-size: 13px; }
.key span::before { display: inline-block; width: 12px; height: 12px; margin-right: 5px; border: 1px solid var(--line); background: var(--there); vertical-align: -1px; content: ''; }
.key .missing::before { background: var(--bad); }
.key .unknown::before { background: var(--page); }
.legend { margin-bottom: 4px; }
.key.legend span::before { width: 22px; height: 0; border: 0 solid var(--ok); border-top-width: 2px; background: none; vertical-align: 4px; }
.key.legend [class^="node"]::before { width: 14px; height: 14px; box-sizing: border-box; border-width: 2px; border-radius: 50%; vertical-align: -2px; }
.key.legend :is(.missing, .node-bad)::before { border-color: var(--bad); border-style: dashed; }
.key.legend :is(.unknown, .node-wait)::before { border-color: var(--wait); border-style: dotted; }
#cell path { fill: var(--card); }
.matrix .there { fill: var(--there); }
.dense { row-gap: 4px; }
.dense i { min-width: 0; }
.dense .missing { stroke: var(--bad); vector-effect: non-scaling-stroke; }
.own { fill: var(--soft); }
.matrix .missing { fill: var(--bad); }
.matrix .unknown { fill: var(--page); }

form { display: grid; gap: 12px; max-width: 420px; margin: 8vh auto; }
form[hidden], #refusal:empty { display: none; }
form h1 { font-size: 20px; }

@media (max-width: 559px) {
  .matrix small { display: none; }
  dd { font-size: 16px; }
}
@media (min-width: 560px) { .ring { grid-template-columns: minmax(0, 5fr) minmax(0, 4fr); } }
@media (min-width: 900px) {
  .columns { grid-template-columns: minmax(0, 7fr) minmax(0, 5fr); }
  .members > li { grid-template-columns: minmax(0, 1fr) minmax(0, 2fr); }
  .members p { grid-column: 2; }
}
`
