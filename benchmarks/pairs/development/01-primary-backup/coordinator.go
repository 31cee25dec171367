package main

import (
	"log"
	"sync"
	"time"

	"pairs/kit"
)

const deadAfter = 5 * heartbeatInterval

type coordinator struct {
	sync.Mutex
	view     View
	stores   []string
	lastSeen map[string]time.Time
}

func (c *coordinator) publish(view View) {
	kit.Replace("view", [][]byte{kit.JSON(view)}).Close()
	c.view = view
	log.Printf("INFO view %+v", view)
}

func (c *coordinator) alive(store string) bool { return time.Since(c.lastSeen[store]) < deadAfter }

// spare returns a live store that has no part in the view, or else the fallback.
func (c *coordinator) spare(fallback string) string {
	for _, store := range c.stores {
		if store != c.view.Primary && store != c.view.Backup && c.alive(store) {
			return store
		}
	}
	return fallback
}

func (c *coordinator) replaceDeadStores() {
	view := c.view
	switch {
	case !c.alive(view.Primary) && c.alive(view.Backup):
		if view.Copied || kit.Bad { // The bug: the backup may not have the data yet.
			c.publish(View{Number: view.Number + 1, Primary: view.Backup, Backup: c.spare(view.Primary)})
		}
	case c.alive(view.Primary) && !c.alive(view.Backup) && c.spare("") != "":
		c.publish(View{Number: view.Number + 1, Primary: view.Primary, Backup: c.spare(view.Backup)})
	}
}

func (c *coordinator) heartbeat(beat Heartbeat) View {
	c.Lock()
	defer c.Unlock()
	c.lastSeen[beat.Store] = time.Now()
	if view := c.view; beat.CopiedView == view.Number && !view.Copied {
		view.Copied = true
		c.publish(view)
	}
	c.replaceDeadStores()
	return c.view
}

func startCoordinator() {
	c := &coordinator{stores: kit.Names("STORES"), lastSeen: map[string]time.Time{}}
	view := View{Number: 1, Primary: c.stores[0], Backup: c.stores[1]}
	for _, record := range kit.Load("view") {
		view = kit.Parse[View](record)
	}
	c.publish(view)
	for _, store := range c.stores {
		c.lastSeen[store] = time.Now()
	}
	kit.RPC("/heartbeat", c.heartbeat)
}
