/** One small table as ordinary programs save it. */
import zlib from 'node:zlib';

const rows: readonly (readonly string[])[] = [
  ['order_id', 'city', 'note', 'amount'],
  ['1', 'Köln', 'ok', '10.00'],
  ['2', 'Zürich', 'left at the door, "rain"', '1234.56'],
  ['3', 'Köln', 'two\nlines', '7.25'],
  ['4', 'Paris', '', '0.50'],
];

/** What a job is given, whoever saved the table. */
export const records: readonly string[] = rows.slice(1).map((row) => {
  return JSON.stringify(Object.fromEntries(row.map((text, i) => [rows[0][i], text])));
});

interface Dialect {
  readonly delimiter?: string;
  readonly lineEnd?: string;
  readonly quotesAll?: boolean;
  /** numbers as a German program writes them: 1.234,56 */
  readonly decimalComma?: boolean;
  /** what stands for a quote inside quotes */
  readonly quote?: string;
  /** in front of each quoted field */
  readonly before?: string;
  /** behind the last field of each row */
  readonly end?: string;
}

function write(dialect: Dialect = {}, table = rows): string {
  const { delimiter = ',', lineEnd = '\r\n', quotesAll = false, end = '' } = dialect;
  const { quote = '""', before = '' } = dialect;
  const field = (text: string, column: number, row: number): string => {
    const isNumber = column === 3 && row > 0;
    const shown = dialect.decimalComma === true && isNumber ? german(text) : text;
    const needsQuotes = quotesAll || /["\r\n]/.test(shown) || shown.includes(delimiter);
    return needsQuotes ? `${before}"${shown.replaceAll('"', quote)}"` : shown;
  };
  return table
    .map(
      (cells, row) => cells.map((text, i) => field(text, i, row)).join(delimiter) + end + lineEnd,
    )
    .join('');
}

function german(number: string): string {
  return number.replace('.', ',').replace(/\B(?=(?:\d{3})+,)/, '.');
}

const utf16 = (text: string): Buffer => Buffer.from(`\ufeff${text}`, 'utf16le');
const excelGerman: Dialect = { delimiter: ';', decimalComma: true };

export const spellings: Readonly<Record<string, Buffer | string>> = {
  'Excel, US settings, CSV UTF-8': `\ufeff${write()}`,
  'Excel, German settings, CSV UTF-8': `\ufeff${write(excelGerman)}`,
  'Excel, Unicode Text': utf16(write({ delimiter: '\t' })),
  'Excel for Mac, CR line ends': write({ lineEnd: '\r' }),
  'Excel for Mac, German settings': write({ ...excelGerman, lineEnd: '\r' }),
  'Excel, with its separator named': `sep=;\r\n${write(excelGerman)}`,
  'Excel, with a title and an empty row': `Orders of May;;;\r\n;;;\r\n${write(excelGerman)}`,
  'Excel, with formatted empty rows': `${write()},,,\r\n,,,\r\n`,
  'LibreOffice, every text in quotes': write({ lineEnd: '\n', quotesAll: true }),
  'LibreOffice, tabs': write({ lineEnd: '\n', delimiter: '\t' }),
  'Google Sheets': write().slice(0, -2),
  'PowerShell, Export-Csv': `#TYPE System.Management.Automation.PSCustomObject\r\n${write({ quotesAll: true })}`,
  'PowerShell, > file': utf16(write()),
  'pandas, to_csv(index=False)': write({ lineEnd: '\n' }),
  'PostgreSQL, COPY TO ... CSV HEADER': write({ lineEnd: '\n' }).replace('Paris,,', 'Paris,"",'),
  'Spark, df.write.csv': write({ lineEnd: '\n', quote: '\\"' }),
  'a program with a blank in front of quotes': write({ before: ' ' }),
  'SQL Server, export with bars': utf16(write({ delimiter: '|' })),
  'an export with a delimiter behind each row': write({ delimiter: ';', end: ';' }),
  'an export with two lines about itself': `Exported by Anna\n2024-05-17\n\n${write({ lineEnd: '\n' })}`,
  'typed by hand, with blanks and empty lines': write({ lineEnd: '\n\n', delimiter: ', ' }),
  gzip: zlib.gzipSync(write()),
  'several gzip files in one': Buffer.concat([
    zlib.gzipSync(write({}, rows.slice(0, 2))),
    zlib.gzipSync(write({}, rows.slice(2))),
  ]),
  zstd: zlib.zstdCompressSync(Buffer.from(write())),
};
