// A primary-backup store. A coordinator assigns the two parts to the stores, in numbered views.
package main

import (
	"os"

	"pairs/kit"
)

type View struct {
	Number  int64
	Primary string
	Backup  string
	Copied  bool // the primary has reported that the backup has its data
}

type Heartbeat struct {
	Store      string
	CopiedView int64 // the latest view in which this store has copied its data to a backup
}

func main() {
	if os.Args[1] == "coordinator" {
		startCoordinator()
	} else {
		startStore()
	}
	kit.Serve()
}
