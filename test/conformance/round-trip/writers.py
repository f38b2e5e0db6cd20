"""Writes seeded tables with programs that are not ours: FOLDER FIRST_SEED COUNT POSTGRES_PORT.

Prints a line of JSON for each file, with the values that it holds.
"""
import csv
import datetime as dt
import gzip
import io
import json
import random
import sys
from pathlib import Path

import openpyxl
import pandas
import psycopg2
from openpyxl.chart import BarChart, Reference

from damage import damage_line
from tables import make_table

DAMAGED_SHARE = 0.3
SERVER_TYPES = {'integer': 'bigint', 'float': 'float8'}
PANDAS_TYPES = {'integer': 'Int64', 'float': 'float64', 'boolean': 'boolean'}


def python_csv(chance, table, delimiter):
    quoting = chance.choice([csv.QUOTE_MINIMAL] * 4 + [csv.QUOTE_ALL, csv.QUOTE_NONNUMERIC])
    text = io.StringIO()
    ending = chance.choice(['\r\n', '\n'])
    writer = csv.writer(text, delimiter=delimiter, quoting=quoting, lineterminator=ending)
    writer.writerows([table.names, *table.rows])
    return text.getvalue()


def data_frame(table):
    return pandas.DataFrame({
        name: pandas.Series(list(cells), dtype=frame_type(kind))
        for name, kind, cells in zip(table.names, table.kinds, zip(*table.rows))
    })


def frame_type(kind):
    return 'datetime64[ns]' if kind == 'timestamp' else PANDAS_TYPES.get(kind, 'object')


def pandas_csv(_, table, delimiter):
    return data_frame(table).to_csv(index=False, sep=delimiter)


def copy_out(table, options):
    with server.cursor() as cursor:
        names = ['"{}"'.format(name.replace('"', '""')) for name in table.names]
        columns = ', '.join(
            f'{name} {SERVER_TYPES.get(kind, kind)}' for name, kind in zip(names, table.kinds)
        )
        cursor.execute(f'CREATE TEMPORARY TABLE t (place integer, {columns})')
        rows = enumerate(table.rows)
        values = b','.join(cursor.mogrify('%s', [(place, *row)]) for place, row in rows)
        cursor.execute(b'INSERT INTO t VALUES ' + values)
        text = io.BytesIO()
        query = f'SELECT {", ".join(names)} FROM t ORDER BY place'
        cursor.copy_expert(f'COPY ({query}) TO STDOUT ({options}, HEADER)', text)
    server.rollback()
    return text.getvalue().decode()


def copy_csv(_, table, delimiter):
    return copy_out(table, f"FORMAT csv, DELIMITER '{delimiter}'")


def copy_text(_, table, __):
    return copy_out(table, 'FORMAT text')


def write_text(chance, path, write):
    table = make_table(chance)
    delimiter = '\t' if write is copy_text else chance.choice([',', ',', ',', ',', ';', '\t'])
    # A file of one column does not show its delimiter.
    if len(table.names) == 1 and delimiter == ';':
        delimiter = ','
    text = write(chance, table, delimiter)
    damage = None
    if chance.random() < DAMAGED_SHARE and write is not copy_text:
        text, damage = damage_line(chance, text, delimiter)
    encoding = chance.choice(['utf-8'] * 8 + ['utf-8-sig', 'utf-16'])
    content = text.encode(encoding)
    path = path.with_suffix('.tsv' if delimiter == '\t' else '.csv')
    if chance.random() < 0.1:
        middle = len(content) // 2
        content = gzip.compress(content[:middle]) + gzip.compress(content[middle:])
        path = path.with_name(path.name + '.gz')
    path.write_bytes(content)
    options = 'FORMAT text' if write is copy_text else f"FORMAT csv, DELIMITER '{delimiter}'"
    return path, table, damage, options


def pandas_json(chance, path):
    # pandas rounds the others.
    left_out = ['huge', 'price', 'weight', 'exact', 'ratio', 'float', 'late', 'day']
    table = make_table(chance, left_out)
    lines = chance.random() < 0.7
    path = path.with_suffix('.jsonl' if lines else '.json')
    data_frame(table).to_json(path, 'records', 'iso', date_unit='us', lines=lines)
    return path, table, None, None


def sheet_value(value):
    """What a workbook can hold of a value."""
    if isinstance(value, float):
        return float('%.16g' % value)
    if isinstance(value, dt.datetime):
        return value.replace(microsecond=value.microsecond // 1000 * 1000)
    return value.replace('\r', '') if isinstance(value, str) else value


def workbook(chance, path):
    table = make_table(chance, ['large', 'huge', 'exact'])
    filled = [row for row in table.rows[:300] if any(cell is not None for cell in row)]
    table.rows = [[sheet_value(cell) for cell in row] for row in filled]
    book = openpyxl.Workbook(iso_dates=chance.random() < 0.1)
    if chance.random() < 0.1:
        book.epoch = openpyxl.utils.datetime.CALENDAR_MAC_1904
    sheet = book.active
    top, left = chance.choice([(1, 1)] * 5 + [(3, 2)])
    for row, cells in enumerate([table.names, *table.rows], top):
        for column, value in enumerate(cells, left):
            cell = sheet.cell(row, column, value)
            if isinstance(value, str):
                cell.data_type = 's'
    if chance.random() < 0.1:
        chart = BarChart()
        chart.add_data(Reference(sheet, left, top, left, top + len(table.rows)))
        book.create_chartsheet(index=chance.randrange(2)).add_chart(chart)
    damage = None
    if table.rows and chance.random() < DAMAGED_SHARE:
        row = chance.randrange(len(table.rows))
        line = top + 1 + row
        kind = chance.choice(['remark', 'formula', 'error'])
        if kind == 'remark':
            sheet.cell(line, left + len(table.names) + 1, 'check this')
        else:
            sheet.cell(line, left, '=1+2' if kind == 'formula' else '#DIV/0!')
        damage = {'kind': kind, 'line': line, 'row': None if kind == 'remark' else row}
    path = path.with_suffix('.xlsx')
    book.save(path)
    return path, table, damage, None


WRITERS = {
    'csv': (30, lambda chance, path: write_text(chance, path, python_csv)),
    'pandas': (22, lambda chance, path: write_text(chance, path, pandas_csv)),
    'COPY csv': (20, lambda chance, path: write_text(chance, path, copy_csv)),
    'COPY text': (3, lambda chance, path: write_text(chance, path, copy_text)),
    'pandas JSON': (5, pandas_json),
    'openpyxl': (20, workbook),
}

folder, first, count, port = Path(sys.argv[1]), *map(int, sys.argv[2:])
server = psycopg2.connect(host='127.0.0.1', port=port, user='mesh', dbname='postgres')
for seed in range(first, first + count):
    chance = random.Random(seed)
    [writer] = chance.choices(list(WRITERS), [weight for weight, _ in WRITERS.values()])
    path, table, damage, copy_options = WRITERS[writer][1](chance, folder / f't{seed}')
    print(json.dumps({
        'seed': seed,
        'writer': writer,
        'file': path.name,
        'names': table.names,
        'kinds': table.kinds,
        'rows': [[None if cell is None else str(cell) for cell in row] for row in table.rows],
        'copyOptions': copy_options,
        'ambiguous': table.ambiguous_names(';' in (copy_options or '')),
        'damage': damage,
    }))
