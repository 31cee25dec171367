package main

import (
	"log"
	"maps"
	"net/http"
	"sync"
	"time"

	"pairs/kit"
)

const heartbeatInterval = 300 * time.Millisecond

// The epoch of a store's table is the latest view in which it was the primary or received a copy.
type store struct {
	sync.Mutex
	table      *kit.Table
	view       View
	inSync     bool // the backup has exactly this table
	copiedView int64
}

func (s *store) leads() bool { return s.view.Primary == kit.Name && s.view.Number == s.table.Epoch }

func (s *store) sendHeartbeat() {
	s.Lock()
	beat := Heartbeat{kit.Name, s.copiedView}
	s.Unlock()
	var view View
	if err := kit.Call("coordinator", "/heartbeat", beat, &view, time.Second); err != nil {
		log.Printf("WARN heartbeat: %v", err)
		return
	}
	s.Lock()
	defer s.Unlock()
	if view.Number <= s.view.Number {
		return
	}
	s.view, s.inSync = view, false
	if view.Primary == kit.Name && view.Number > s.table.Epoch {
		s.table.Apply(kit.Batch{Epoch: view.Number, Sequence: s.table.Sequence})
	}
}

// copyToBackup needs no lock while it sends, because a primary that is not in sync accepts no writes.
func (s *store) copyToBackup() {
	s.Lock()
	needed, view, contents := s.leads() && !s.inSync, s.view, s.table.Batch
	contents.Entries = maps.Clone(contents.Entries)
	s.Unlock()
	if !needed {
		return
	}
	var accepted bool
	if err := kit.Call(view.Backup, "/copy", contents, &accepted, 5*time.Second); err != nil {
		log.Printf("WARN copying to %s: %v", view.Backup, err)
	}
	s.Lock()
	defer s.Unlock()
	if accepted && s.view.Number == view.Number {
		s.inSync, s.copiedView = true, view.Number
	}
}

func (s *store) receiveCopy(contents kit.Batch) bool {
	s.Lock()
	defer s.Unlock()
	if contents.Epoch < s.table.Epoch || contents.Epoch == s.table.Epoch && contents.Sequence < s.table.Sequence {
		return false
	}
	s.table.Reset(contents)
	return true
}

// receiveUpdate applies the next write. An update without entries confirms that its sender is still the primary.
func (s *store) receiveUpdate(update kit.Batch) bool {
	s.Lock()
	defer s.Unlock()
	if update.Epoch != s.table.Epoch {
		return false
	}
	if update.Sequence == s.table.Sequence+1 && len(update.Entries) > 0 {
		s.table.Apply(update)
	}
	return update.Sequence == s.table.Sequence
}

func (s *store) serveClient(r *http.Request, body []byte) (int, []byte) {
	s.Lock()
	if primary := s.view.Primary; primary != kit.Name {
		s.Unlock()
		return kit.Forward(r, body, primary)
	}
	defer s.Unlock()
	if !s.leads() || !s.inSync || r.Context().Err() != nil {
		return 503, nil
	}
	key := r.PathValue("key")
	update := kit.Batch{Epoch: s.table.Epoch, Sequence: s.table.Sequence}
	if r.Method == "PUT" {
		update.Sequence++
		update.Entries = map[string]kit.Entry{key: {Value: string(body)}}
		s.table.Apply(update)
	}
	var accepted bool
	if err := kit.Call(s.view.Backup, "/update", update, &accepted, time.Second); !accepted {
		log.Printf("WARN the backup %s is out of sync: %v", s.view.Backup, err)
		s.inSync = false
		return 504, nil
	}
	if r.Method == "PUT" {
		return 200, nil
	}
	return kit.Found(s.table.Entries[key].Value)
}

func repeat(interval time.Duration, step func()) {
	for {
		step()
		time.Sleep(interval)
	}
}

func startStore() {
	s := &store{table: kit.OpenTable()}
	go repeat(heartbeatInterval, s.sendHeartbeat)
	go repeat(100*time.Millisecond, s.copyToBackup)
	kit.RPC("/copy", s.receiveCopy)
	kit.RPC("/update", s.receiveUpdate)
	kit.Handle("GET /kv/{key}", s.serveClient)
	kit.Handle("PUT /kv/{key}", s.serveClient)
	kit.Handle("GET /status", func(*http.Request, []byte) (int, []byte) {
		s.Lock()
		defer s.Unlock()
		if s.view.Number == 0 {
			return 503, nil
		}
		return 200, kit.JSON(s.view)
	})
}
