// Lists of followers. The API writes to PostgreSQL, with an outbox, and reads from a view in Redis.
// A relay copies the events of the outbox to the view.
package main

import (
	"fmt"
	"log"
	"net/http"
	"os"
	"strings"
	"time"

	"pairs/kit"
)

const (
	pollInterval = 500 * time.Millisecond
	batchSize    = 200
)

var (
	db   = kit.NewPool("db:5432", kit.GreetPostgres)
	view = kit.NewPool("view:6379", nil)
)

type Event struct {
	ID                int64
	Account, Follower string
}

func quote(text string) string { return "'" + strings.ReplaceAll(text, "'", "''") + "'" }

// run executes statements on one connection, and returns the result of the last.
func run(statements ...string) (result string, err error) {
	err = db.With(func(connection *kit.Conn) (err error) {
		for _, statement := range statements {
			if result, err = connection.SQL(statement); err != nil {
				break
			}
		}
		return err
	})
	return result, err
}

func follow(r *http.Request, body []byte) (int, []byte) {
	row := fmt.Sprintf("(account, follower) VALUES (%s, %s)", quote(r.PathValue("account")), quote(string(body)))
	if _, err := run("BEGIN", "INSERT INTO follows "+row, "INSERT INTO outbox "+row, "COMMIT"); err != nil {
		log.Printf("ERROR adding a follower: %v", err)
		return 500, nil
	}
	return 200, nil
}

func followers(r *http.Request, _ []byte) (int, []byte) {
	members, err := view.Redis("SMEMBERS", "followers:"+r.PathValue("account"))
	if err != nil {
		log.Printf("ERROR listing followers: %v", err)
		return 500, nil
	}
	return 200, kit.JSON(members)
}

// relayBatch returns the number of events that it has published. Publishing an event twice is harmless.
func relayBatch() (int, error) {
	pending := "true"
	if kit.Bad { // The bug: transactions do not commit in the order of their IDs.
		pending = "id > (SELECT last_id FROM relay)"
	}
	query := fmt.Sprintf("SELECT * FROM outbox WHERE %s ORDER BY id LIMIT %d", pending, batchSize)
	rows, err := run("SELECT json_agg(batch ORDER BY id) FROM (" + query + ") batch")
	if err != nil || rows == "" {
		return 0, err
	}
	var ids []string
	for _, event := range kit.Parse[[]Event]([]byte(rows)) {
		if _, err := view.Redis("SADD", "followers:"+event.Account, event.Follower); err != nil {
			return 0, err
		}
		ids = append(ids, fmt.Sprint(event.ID))
	}
	if kit.Bad {
		_, err = run("UPDATE relay SET last_id = " + ids[len(ids)-1])
	} else {
		_, err = run("DELETE FROM outbox WHERE id IN (" + strings.Join(ids, ", ") + ")")
	}
	return len(ids), err
}

func relay() {
	for {
		published, err := relayBatch()
		if err != nil {
			log.Printf("ERROR relaying events: %v", err)
		}
		if err != nil || published < batchSize {
			time.Sleep(pollInterval)
		}
	}
}

func main() {
	if os.Args[1] == "relay" {
		relay()
	}
	kit.Handle("POST /followers/{account}", follow)
	kit.Handle("GET /followers/{account}", followers)
	kit.Serve()
}
