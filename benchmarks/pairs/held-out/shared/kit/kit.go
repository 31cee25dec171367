// Package kit has what the Go servers share: files of checksummed records, helpers for HTTP, and a PostgreSQL client.
package kit

import (
	"encoding/json"
	"log"
	"os"
	"strings"
)

var Bad = os.Getenv("TWIN") == "bad"
var Name = os.Getenv("NAME")

func init() { log.SetFlags(log.Ltime | log.Lmicroseconds) }

// Must ends the process: after a failed write, only a restart knows what is on the disk.
func Must(err error) {
	if err != nil {
		log.Fatalf("FATAL %v", err)
	}
}

func JSON(value any) []byte {
	encoded, err := json.Marshal(value)
	Must(err)
	return encoded
}

// Peers returns the names of the other nodes, and their addresses.
func Peers() (names []string, addresses map[string]string) {
	addresses = map[string]string{}
	for _, peer := range strings.Split(os.Getenv("PEERS"), ",") {
		if name, address, ok := strings.Cut(peer, "="); ok {
			names = append(names, name)
			addresses[name] = address
		}
	}
	return names, addresses
}
