package main

import (
	"bytes"
	"encoding/json"
	"log"
	"os"
	"sync"
)

const journalName = "journal.jsonl"

type credit struct {
	ID     string
	Member string
	Points int
}

type journal struct {
	mu   sync.Mutex
	file *os.File
}

// must ends the process after a storage error, because the state of the file is then unknown.
func must(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

// openJournal reads the complete records, and continues in a fresh copy of them.
func openJournal() (*journal, []credit) {
	data, err := os.ReadFile(journalName)
	if !os.IsNotExist(err) {
		must(err)
	}
	var credits []credit
	size := 0
	for line := range bytes.Lines(data) {
		var c credit
		if !bytes.HasSuffix(line, []byte("\n")) || json.Unmarshal(line, &c) != nil {
			break
		}
		credits = append(credits, c)
		size += len(line)
	}
	file, err := os.Create(journalName + ".new")
	must(err)
	_, err = file.Write(data[:size])
	must(err)
	must(file.Sync())
	must(os.Rename(file.Name(), journalName))
	directory, err := os.Open(".")
	must(err)
	defer directory.Close()
	must(directory.Sync())
	return &journal{file: file}, credits
}

func (j *journal) append(c credit) {
	j.mu.Lock()
	defer j.mu.Unlock()
	must(json.NewEncoder(j.file).Encode(c))
	must(j.file.Sync())
}
