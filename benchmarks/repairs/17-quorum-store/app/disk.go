package main

import (
	"encoding/json"
	"errors"
	"log"
	"net/url"
	"os"
	"path/filepath"
	"sync"
)

var (
	directory = os.Getenv("DATA")
	locks     sync.Map
)

func must(err error) {
	if err != nil {
		log.Fatalf("storage failed: %v", err)
	}
}

func syncDirectory() {
	file, err := os.Open(directory)
	must(err)
	must(errors.Join(file.Sync(), file.Close()))
}

// merge durably keeps the newer of the offered entry and the stored one, and returns it.
func merge(key string, offer Entry) (held Entry) {
	lock, _ := locks.LoadOrStore(key, new(sync.Mutex))
	lock.(*sync.Mutex).Lock()
	defer lock.(*sync.Mutex).Unlock()
	path := filepath.Join(directory, url.PathEscape(key)+".json")
	if data, err := os.ReadFile(path); !os.IsNotExist(err) {
		must(err)
		must(json.Unmarshal(data, &held))
	}
	if !offer.newerThan(held) {
		return held
	}
	file, err := os.Create(path + ".new")
	must(err)
	must(errors.Join(json.NewEncoder(file).Encode(offer), file.Sync(), file.Close()))
	must(os.Rename(path+".new", path))
	syncDirectory()
	return offer
}
