"""Damages one line of a text file, as people and broken programs do."""
import csv
import io


def damage_line(chance, text, delimiter):
    """Returns the text and its damage, which is None if no reader could notice any."""
    lines = io.StringIO(text, newline='').readlines()
    records = read_records(lines, delimiter)
    # Rows that begin and end on one line: index of the row, and of its line.
    whole = [
        (row, end - 1)
        for row, ((_, before), (_, end)) in enumerate(zip(records, records[1:]))
        if end == before + 1
    ]
    if len(records[0][0]) < 2 or len(whole) < 3:
        return text, None
    kind = chance.choice(['extra cell', 'missing cell', 'cut', 'stray quote', 'junk'])
    row, index = whole[-1] if kind == 'cut' else chance.choice(whole)
    line = lines[index].rstrip('\r\n')
    ending = lines[index][len(line):]
    first, _, others = line.partition(delimiter)
    lines[index] = {
        'extra cell': f'{first}{delimiter} and more{delimiter}{others}{ending}',
        'missing cell': others + ending,
        'cut': line[: max(1, len(first) - 1)] + ('' if index == len(lines) - 1 else ending),
        'stray quote': f'{first}{delimiter}"{others}{ending}',
        'junk': 'ERROR: connection lost' + ending,
    }[kind]
    if lines[index].strip(' "\r\n' + delimiter) == '' or is_regular(lines, delimiter):
        return text, None
    return ''.join(lines), {'kind': kind, 'line': index + 1, 'row': row}


def read_records(lines, delimiter):
    """The cells of each record, and the number of its last line."""
    reader = csv.reader(lines, delimiter=delimiter, strict=True)
    return [(cells, reader.line_num) for cells in reader]


def is_regular(lines, delimiter):
    try:
        return len({len(cells) for cells, _ in read_records(lines, delimiter)}) == 1
    except csv.Error:
        return False
