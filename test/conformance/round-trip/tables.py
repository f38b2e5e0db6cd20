"""Seeded tables with awkward values."""
import datetime as dt
import struct
from dataclasses import dataclass
from decimal import Decimal

WORDS = ['Ann', 'Bo Berg', 'north', 'Köln', 'São Paulo', '東京', 'a b c', 'x', 'done', '🙂 ok']
AWKWARD = [
    'Berg, Bo', 'a;b', 'a;b;c;d', 'a|b', 'tab\there', 'say "hi"', '"quoted"', '5" disk', '"', '""',
    "it's", "'single'", 'two\nlines', 'two\r\nlines', 'ends\n', '\n\nbegins', 'C:\\dir\\', '\\',
    'a\\"b', 'a\\,b', '{"a": "b\\"c", "n": [1, 2]}', '#1 fan', '# note', '-- note', '// note',
    'Total', 'Sum', ' leads', 'trails ', '  ', 'NA', 'NULL', 'None', 'n/a', '-', '=1+2', '#N/A',
    '12', '1.5', '2024-01-31', 'true', ',', ';', 'sep=;', '\u00a0', 'a\u2028b', 'long ' * 3000,
]
NAMES = [
    'id', 'name', 'amount', 'day', 'note', 'Order Date', 'price (€)', 'a,b', 'say "x"', 'größe',
    'select', '#', '% done', 'x.y', 'city', 'code', 'total', 'n', 'when', 'it\'s',
]


def any_float(chance):
    while True:
        (value,) = struct.unpack('d', chance.randbytes(8))
        if 1e-300 < abs(value) < 1e300:
            return value


def any_moment(chance):
    seconds = chance.randrange(120 * 365 * 86400)
    micros = chance.choice([0, 0, 1000 * chance.randrange(1000), chance.randrange(10**6)])
    return dt.datetime(1930, 1, 1) + dt.timedelta(seconds=seconds, microseconds=micros)


def any_code(chance):
    digits = chance.randrange(1, 9999)
    return chance.choice([f'0{digits}', f'+49{digits}', f'{digits % 9 + 1}E{digits % 7}'])


# Name, weight, kind of value, and how one is made.
COLUMNS = [
    ('small', 60, 'integer', lambda c: c.randint(-50, 5000)),
    ('year', 10, 'integer', lambda c: c.randint(1990, 2030)),
    ('large', 10, 'integer', lambda c: c.randint(-(2**63) + 1, 2**63 - 1)),
    ('huge', 4, 'decimal', lambda c: Decimal(c.randrange(10**19, 10**30))),
    ('price', 25, 'decimal', lambda c: Decimal(c.randint(-999, 999999)).scaleb(-2)),
    ('weight', 15, 'decimal', lambda c: Decimal(c.randint(1000, 99999)).scaleb(-3)),
    ('exact', 4, 'decimal', lambda c: Decimal(c.randrange(10**20, 10**24)).scaleb(-12)),
    ('ratio', 25, 'float', lambda c: c.random()),
    ('float', 10, 'float', lambda c: c.choice([any_float(c), 1e-7, 1e20, 3.0, 0.1 + 0.2])),
    ('late', 10, 'float', lambda c: 19.99 if c.random() < 0.03 else float(c.randint(1, 99))),
    ('flag', 15, 'boolean', lambda c: c.random() < 0.5),
    ('day', 25, 'date', lambda c: any_moment(c).date()),
    ('moment', 20, 'timestamp', any_moment),
    ('time', 5, 'time', lambda c: any_moment(c).time().replace(microsecond=0)),
    ('word', 50, 'text', lambda c: c.choice(WORDS)),
    ('awkward', 90, 'text', lambda c: c.choice(AWKWARD if c.random() < 0.6 else WORDS)),
    ('code', 12, 'text', any_code),
    # No reader can know what these two mean, so they are likely to warn.
    ('thousands', 0.3, 'text', lambda c: f'{c.randint(1, 999)},{c.randint(100, 999)}'),
    ('short date', 0.3, 'text', lambda c: '/'.join(f'{c.randint(1, 12):02}' for _ in 'dmy')),
]


@dataclass
class Table:
    names: list
    kinds: list
    rows: list
    # The entries of COLUMNS that made the columns.
    makers: list

    def ambiguous_names(self, has_semicolons):
        """The columns with two common readings. Between semicolons, 36.819 may be thousands."""
        ambiguous = ['thousands', 'short date'] + (['weight'] if has_semicolons else [])
        return [name for name, maker in zip(self.names, self.makers) if maker in ambiguous]


def make_table(chance, left_out=()):
    offered = [column for column in COLUMNS if column[0] not in left_out]
    width = chance.choice([1, 2, 2, 3, 3, 4, 5, 6, 9])
    height = chance.choice([1, 2, 3, 5, 8, 20, 20, 60, 300] * 12 + [25000])
    columns = chance.choices(offered, [column[1] for column in offered], k=width)
    names = chance.sample(NAMES, width)
    if width > 2 and chance.random() < 0.08:
        years = sorted(chance.sample(range(1990, 2030), width - 1))
        names = names[:1] + [str(year) for year in years]
    cells = [make_cells(chance, column, height) for column in columns]
    rows = [list(row) for row in zip(*cells)]
    return Table(names, [column[2] for column in columns], rows, [column[0] for column in columns])


def make_cells(chance, column, height):
    name, _, _, make = column
    null_share = chance.choice([0, 0, 0, 0.1, 0.5])
    cells = [None if chance.random() < null_share else make(chance) for _ in range(height)]
    cells = [cell[:50] if height > 100 and isinstance(cell, str) else cell for cell in cells]
    # In a text file, only a word tells a column of texts from one of numbers.
    if name == 'awkward':
        cells[chance.randrange(height)] = chance.choice(WORDS)
    return cells
