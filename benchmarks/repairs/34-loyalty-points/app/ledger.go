package main

import (
	"fmt"
	"net/http"
	"strconv"
	"sync"
)

type ledger struct {
	journal *journal

	mu       sync.Mutex // Guards the maps. Readers do not wait for the disk.
	balances map[string]int
	booked   map[string]bool
}

func openLedger() *ledger {
	journal, credits := openJournal()
	l := &ledger{journal: journal, balances: map[string]int{}, booked: map[string]bool{}}
	for _, c := range credits {
		l.balances[c.Member] += c.Points
		l.booked[c.ID] = true
	}
	return l
}

func (l *ledger) isBooked(id string) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.booked[id]
}

func (l *ledger) book(c credit) {
	if l.isBooked(c.ID) {
		return
	}
	l.journal.append(c)
	l.mu.Lock()
	defer l.mu.Unlock()
	l.balances[c.Member] += c.Points
	l.booked[c.ID] = true
}

func (l *ledger) balance(member string) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.balances[member]
}

func routeLedger(l *ledger) {
	http.HandleFunc("POST /members/{member}/points/{points}", func(w http.ResponseWriter, r *http.Request) {
		id := r.URL.Query().Get("id")
		points, err := strconv.Atoi(r.PathValue("points"))
		if err != nil || id == "" {
			http.Error(w, "a credit needs an ID and a number of points", http.StatusBadRequest)
			return
		}
		l.book(credit{ID: id, Member: r.PathValue("member"), Points: points})
	})
	http.HandleFunc("GET /members/{member}/points", func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprintln(w, l.balance(r.PathValue("member")))
	})
}
