// Sells the tickets of events. All state is in Redis, and scripts change it atomically.
package main

import (
	"encoding/json"
	"io"
	"log"
	"net/http"
	"os"
	"strconv"
)

const seats = "40"

// An order's ID makes the script safe to repeat.
const orderScript = `
local left = tonumber(redis.call('GET', KEYS[1]) or ARGV[1])
local units = tonumber(ARGV[3])
if left < units then return 'sold out' end
if redis.call('HSETNX', KEYS[2], ARGV[2], units) == 1 then
  redis.call('SET', KEYS[1], left - units)
end
return 'confirmed'`

const reportScript = `
local fields, orders = redis.call('HGETALL', KEYS[2]), {}
for i = 1, #fields, 2 do
  orders[#orders + 1] = '[' .. fields[i] .. ',' .. fields[i + 1] .. ']'
end
local left = redis.call('GET', KEYS[1]) or ARGV[1]
return '{"left":' .. left .. ',"orders":[' .. table.concat(orders, ',') .. ']}'`

var redis = NewRedis(os.Args[1] + ":6379")

func run(script, event string, arguments ...string) (string, error) {
	return redis.Do(append([]string{"EVAL", script, "2", "left:" + event, "orders:" + event, seats}, arguments...)...)
}

func order(w http.ResponseWriter, r *http.Request) {
	var request struct{ ID, Units int }
	if err := json.NewDecoder(r.Body).Decode(&request); err != nil || request.Units < 1 {
		http.Error(w, "bad order", http.StatusBadRequest)
		return
	}
	outcome, err := run(orderScript, r.PathValue("event"), strconv.Itoa(request.ID), strconv.Itoa(request.Units))
	switch {
	case err != nil:
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
	case outcome == "confirmed":
		w.WriteHeader(http.StatusCreated)
	default:
		http.Error(w, outcome, http.StatusConflict)
	}
}

func report(w http.ResponseWriter, r *http.Request) {
	text, err := run(reportScript, r.PathValue("event"))
	if err != nil {
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
		return
	}
	w.Header().Set("Content-Type", "application/json")
	io.WriteString(w, text)
}

func main() {
	http.HandleFunc("POST /events/{event}/orders", order)
	http.HandleFunc("GET /events/{event}", report)
	log.Fatal(http.ListenAndServe(os.Getenv("ADDRESS")+":"+os.Getenv("PORT"), nil))
}
