// Registers the parcels that each depot accepts.
package main

import (
	"log"
	"net/http"
	"os"
	"strconv"
	"sync"
	"time"
)

const journalPath = "parcels.journal"

type scan struct {
	Depot   string
	Parcel  int
	Scanner string
	Time    time.Time
}

type register struct {
	mutex   sync.Mutex
	journal *os.File
	depots  map[string][]int
}

func openRegister() *register {
	r := &register{depots: map[string][]int{}}
	scans := load[scan](journalPath)
	for _, s := range scans {
		r.apply(s)
	}
	r.journal = openForAppend(journalPath)
	must(r.journal.Sync())
	syncDirectory()
	log.Printf("recovered %d parcels", len(scans))
	return r
}

func (r *register) apply(s scan) {
	r.depots[s.Depot] = append(r.depots[s.Depot], s.Parcel)
}

func (r *register) accept(request *http.Request, _ any) (any, error) {
	parcel, err := strconv.Atoi(request.PathValue("parcel"))
	if err != nil {
		return nil, statusError(http.StatusBadRequest)
	}
	s := scan{request.PathValue("depot"), parcel, request.RemoteAddr, time.Now()}
	r.mutex.Lock()
	defer r.mutex.Unlock()
	writeSynced(r.journal, encode(s))
	r.apply(s)
	return "accepted", nil
}

func (r *register) list(request *http.Request, _ any) (any, error) {
	r.mutex.Lock()
	defer r.mutex.Unlock()
	return append([]int{}, r.depots[request.PathValue("depot")]...), nil
}

func main() {
	r := openRegister()
	route("POST /depots/{depot}/parcels/{parcel}", r.accept)
	route("GET /depots/{depot}/parcels", r.list)
	serve()
}
