// The values that record.ts offers to a release. Most are unusual but legal somewhere, because a new check tends to refuse those by accident.

const PUNCTUATION = '!"#$%&\'()*+,-./:;<=>?[\\]^_`{|}~'.split('')

/** Node names, with each punctuation mark in each position. */
export const NAMES: readonly string[] = [
  ...PUNCTUATION.flatMap((mark) => [`${mark}a@h`, `a${mark}b@h`, `a@h${mark}i`, `a@h${mark}`]),
  ...['10.0.0.6:51820', 'web.internal:4000', '[fd00::1]:4000', 'fd00::1', 'fe80::1%eth0', '02:42:ac:11:00:02'].map(
    (host) => `app@${host}`,
  ),
  ...['0.0.0.0', '224.0.0.1', '010.0.0.1', 'WEB.internal.', '-h', 'http://h:4000/x'].map((host) => `app@${host}`),
  'nonode@nohost',
  'job#{1}@h',
  `${'a'.repeat(253)}@h`,
]

/** The bodies of registrations. */
export const REGISTRATIONS: readonly object[] = [
  ...['1', PUNCTUATION.join(''), 'i'.repeat(255)].map((id) => ({ id })),
  ...[
    ...[0.5, 1, 1e12].map((ttlMs) => ({ ttlMs })),
    ...['up', 'leaving', 'replaced'].map((status) => ({ status })),
    ...['', 'h:4000', '[fd00::1]', '0.0.0.0', '$(h)', 'a b', 'ü'].map((host) => ({ address: { host, port: 1 } })),
    { address: { host: 'h', port: 65_535, zone: 'a' } },
    ...[{}, { '': '' }, { constructor: 'x' }, { 'a b': '{{7}}\n$X' }, { long: 'x'.repeat(1_024) }].map((meta) => ({
      meta,
    })),
    ...[true, false].map((connectionless) => ({ connectionless })),
    { unknown: true },
    ...[null, 'x', {}, { version: '', connected: 0 }, { version: 'ü', connected: 2, expected: 1, unknown: true }].map(
      (report) => ({ report }),
    ),
    ...[-1, 0.5, 'x'].map((sentAt) => ({ report: { version: '1', connected: 0, sentAt, unsynced: true } })),
  ].map((fields) => ({ id: '1', ...fields })),
]

/** Values for every option of the config. */
export const VALUES: readonly unknown[] = [
  [true, false, null, 0, 0.5, 1, 4, 300, 65_535, 70_000],
  ['0s', '1ms', '50ms', '100ms', '0.5s', '1s', '10m', '1000h', 'never'],
  [
    '',
    'web',
    'Web_1',
    'my app',
    'wéb',
    '*',
    'a*',
    '-a',
    'a:b',
    'a~b',
    'a,b',
    'a=b',
    'a/b',
    './a',
    '/tmp/a b',
    'null',
    '123',
    'TODO',
  ],
  [
    '$ECRET1',
    '$uperLongPhrase2024',
    'pa$$word',
    'k{{7}}x',
    '{{7}}',
    '$(A)',
    '%A%',
    '<a>',
    '<%= a %>',
    '#{a}',
    '{a}',
    '"a"',
    "it's",
  ],
  ['10.0.0.1', '10.0.0.0/8', '10.0.0.1:4000', '[::1]:4000', 'fd00::1', 'web.internal.', '_a._tcp.web', 'web:4000'],
  ['app@10.0.0.1', 'app@10.0.0.1:4000', 'a~1@h', 'a:1@h', 'a*@*'],
  [
    'http://h',
    'https://h:8443/a/',
    'HTTP://H',
    'http://[::1]:80',
    'http://h/a?b=c#d',
    'http://u:p@h',
    'http://h/%40',
    'http://h/a b',
  ],
  [
    'http://h/a@b',
    'http://h:8900/peers/app@10.0.0.1',
    'http://h:8900/Nodes/$all',
    'http://h?$filter=a',
    'http://h/{a}',
    'http://my_host',
  ],
  [
    'udp://10.0.0.2:53',
    'tcp://[fd00::1]',
    'postgres://h',
    'postgresql://u:p@h:5432/db?sslmode=disable',
    'postgres:///db?host=/run',
  ],
  [
    'postgres://u:$ECRET1@h/db',
    'postgres://u:k{{7}}x@h/db',
    'postgres://u:p@ss@h/db',
    'postgres://u:p%40ss@h/db',
    'postgres://u@h/a@b',
  ],
].flat()
