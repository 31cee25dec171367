package kit

import (
	"encoding/binary"
	"encoding/json"
	"hash/crc32"
	"os"
	"path/filepath"
)

// A Journal is a file of records, each with its length and its checksum.
type Journal[Record any] struct {
	file *os.File
	Size int
}

// Load returns the records of a file, up to the first damaged one.
func Load[Record any](path string) (records []Record) {
	rest, err := os.ReadFile(path)
	if !os.IsNotExist(err) {
		Must(err)
	}
	for len(rest) >= 8 {
		size := int(binary.LittleEndian.Uint32(rest))
		if size == 0 || size > len(rest)-8 {
			break
		}
		body := rest[8 : 8+size]
		if crc32.ChecksumIEEE(body) != binary.LittleEndian.Uint32(rest[4:]) {
			break
		}
		var record Record
		Must(json.Unmarshal(body, &record))
		records = append(records, record)
		rest = rest[8+size:]
	}
	return records
}

// Replace gives a file new contents atomically and durably, and leaves it open for appending.
func Replace[Record any](path string, records []Record) *Journal[Record] {
	directory := filepath.Dir(path)
	temporary := filepath.Join(directory, "next.tmp")
	file, err := os.Create(temporary)
	Must(err)
	journal := &Journal[Record]{file: file}
	journal.Append(records...)
	Must(os.Rename(temporary, path))
	parent, err := os.Open(directory)
	Must(err)
	Must(parent.Sync())
	Must(parent.Close())
	return journal
}

// Write adds records without waiting for the disk.
func (j *Journal[Record]) Write(records ...Record) {
	var frames []byte
	for _, record := range records {
		body := JSON(record)
		frames = binary.LittleEndian.AppendUint32(frames, uint32(len(body)))
		frames = binary.LittleEndian.AppendUint32(frames, crc32.ChecksumIEEE(body))
		frames = append(frames, body...)
	}
	_, err := j.file.Write(frames)
	Must(err)
	j.Size += len(frames)
}

func (j *Journal[Record]) Sync() { Must(j.file.Sync()) }

// Append adds records durably.
func (j *Journal[Record]) Append(records ...Record) {
	j.Write(records...)
	j.Sync()
}

func (j *Journal[Record]) Close() { Must(j.file.Close()) }
