// A chat server. Messages are appended to one log, and concurrent senders share a sync.
package main

import (
	"bytes"
	"encoding/json"
	"errors"
	"log"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"sync"
)

type Message struct {
	Room string `json:"room"`
	ID   int64  `json:"id"`
}

type Log struct {
	mu       sync.Mutex
	changed  *sync.Cond
	file     *os.File
	messages []Message
	durable  int // The number of messages that are safely on disk.
}

func must(err error) {
	if err != nil {
		log.Fatalf("storage failed: %v", err)
	}
}

// Open loads the log, and continues in a fresh copy of its intact part.
func Open(directory string) *Log {
	l := &Log{}
	l.changed = sync.NewCond(&l.mu)
	path := filepath.Join(directory, "messages.log")
	data, err := os.ReadFile(path)
	if !os.IsNotExist(err) {
		must(err)
	}
	intact := 0
	for _, line := range bytes.SplitAfter(data, []byte("\n")) {
		var message Message
		if !bytes.HasSuffix(line, []byte("\n")) || json.Unmarshal(line, &message) != nil {
			break
		}
		l.messages = append(l.messages, message)
		intact += len(line)
	}
	l.file, err = os.Create(path + ".new")
	must(err)
	_, err = l.file.Write(data[:intact])
	must(errors.Join(err, l.file.Sync()))
	must(os.Rename(path+".new", path))
	parent, err := os.Open(directory)
	must(err)
	must(errors.Join(parent.Sync(), parent.Close()))
	l.durable = len(l.messages)
	go l.syncLoop()
	return l
}

func (l *Log) syncLoop() {
	for {
		l.mu.Lock()
		for l.durable == len(l.messages) {
			l.changed.Wait()
		}
		l.mu.Unlock()

		must(l.file.Sync())

		l.mu.Lock()
		l.durable = len(l.messages)
		l.changed.Broadcast()
		l.mu.Unlock()
	}
}

// Append returns once the message is durable.
func (l *Log) Append(message Message) {
	l.mu.Lock()
	defer l.mu.Unlock()
	must(json.NewEncoder(l.file).Encode(message))
	l.messages = append(l.messages, message)
	position := len(l.messages)
	l.changed.Broadcast()
	for l.durable < position {
		l.changed.Wait()
	}
}

func (l *Log) History(room string) []int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	ids := []int64{}
	for _, message := range l.messages[:l.durable] {
		if message.Room == room {
			ids = append(ids, message.ID)
		}
	}
	return ids
}

func main() {
	messages := Open(os.Getenv("DATA"))
	http.HandleFunc("POST /rooms/{room}/messages/{id}", func(w http.ResponseWriter, r *http.Request) {
		id, err := strconv.ParseInt(r.PathValue("id"), 10, 64)
		if err != nil {
			http.Error(w, "bad message ID", http.StatusBadRequest)
			return
		}
		messages.Append(Message{r.PathValue("room"), id})
		w.WriteHeader(http.StatusCreated)
	})
	http.HandleFunc("GET /rooms/{room}/messages", func(w http.ResponseWriter, r *http.Request) {
		json.NewEncoder(w).Encode(messages.History(r.PathValue("room")))
	})
	log.Fatal(http.ListenAndServe(os.Getenv("ADDRESS")+":"+os.Getenv("PORT"), nil))
}
