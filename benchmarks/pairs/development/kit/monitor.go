package kit

import (
	"sync"
	"time"
)

// A Monitor is a mutex whose holder can wait for a condition.
type Monitor struct {
	sync.Mutex
	changed chan struct{}
}

// Notify makes all waiters check their conditions. The caller holds the lock.
func (m *Monitor) Notify() {
	if m.changed != nil {
		close(m.changed)
		m.changed = nil
	}
}

// Await releases the lock until the condition holds or the time is up, and returns whether it holds.
func (m *Monitor) Await(timeout time.Duration, condition func() bool) bool {
	timer := time.NewTimer(timeout)
	defer timer.Stop()
	for expired := false; !expired && !condition(); {
		if m.changed == nil {
			m.changed = make(chan struct{})
		}
		changed := m.changed
		m.Unlock()
		select {
		case <-changed:
		case <-timer.C:
			expired = true
		}
		m.Lock()
	}
	return condition()
}
