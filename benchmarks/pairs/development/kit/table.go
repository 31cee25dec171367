package kit

import "maps"

const (
	tableFile    = "table"
	compactAfter = 16 << 20 // bytes appended since the file was last rewritten
)

type Entry struct {
	Value   string
	Version int64
	Writer  int64 // orders the entries that have the same version
}

// A Batch has some or all entries of a table, and the position that the table has with them.
type Batch struct {
	Epoch    int64
	Sequence int64
	Entries  map[string]Entry
}

// A Table is a durable map. Each change is atomic, and on the disk when its method returns. The caller locks it.
type Table struct {
	Batch
	journal  Journal
	appended int
}

func OpenTable() *Table {
	table := &Table{Batch: Batch{Entries: map[string]Entry{}}}
	for _, record := range Load(tableFile) {
		table.merge(Parse[Batch](record))
	}
	table.Reset(table.Batch)
	return table
}

func (t *Table) merge(batch Batch) {
	t.Epoch, t.Sequence = batch.Epoch, batch.Sequence
	maps.Copy(t.Entries, batch.Entries)
}

func (t *Table) Apply(batch Batch) {
	record := JSON(batch)
	t.journal.Append(record)
	t.merge(batch)
	t.appended += len(record)
	if t.appended > compactAfter {
		t.Reset(t.Batch)
	}
}

// Reset replaces all contents.
func (t *Table) Reset(contents Batch) {
	t.journal.Close()
	t.journal = Replace(tableFile, [][]byte{JSON(contents)})
	t.Batch, t.appended = contents, 0
}
