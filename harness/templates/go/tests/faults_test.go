// Calls splitbrain's fault API: see `splitbrain docs scenarios`. An error fails the test with the server's message.
package tests

import (
	"io"
	"net/http"
	"net/url"
	"os"
	"strings"
	"testing"
)

// Faults injects the faults of one test, as in Faults{t}.Kill("db").
type Faults struct{ T testing.TB }

func (f Faults) Kill(node string)        { f.Call("POST", "/nodes/"+node+"/kill", nil) }
func (f Faults) Start(node string)       { f.Call("POST", "/nodes/"+node+"/start", nil) }
func (f Faults) Logs(node string) string { return f.Call("GET", "/nodes/"+node+"/logs", nil) }
func (f Faults) Heal(id string)          { f.Call("POST", "/faults/"+id+"/heal", nil) }
func (f Faults) Matched(id string) bool  { return f.Call("GET", "/faults/"+id+"/matched", nil) == "true" }

// StopFaults ends and heals the faults of the plan, campaign or gate.
func (f Faults) StopFaults() { f.Call("POST", "/stop-faults", nil) }

// Inject returns the ID of a new fault, as in Inject("partition", url.Values{"targets": {"db"}}).
func (f Faults) Inject(nemesis string, options url.Values) string {
	return f.Call("POST", "/faults/"+nemesis, options)
}

// Intercept loses or holds one request or reply, and returns the fault's ID. Encrypted connections cannot be read.
// The options are caller, callee, containing and action: lose-reply, lose-request, hold-request or hold-reply.
func (f Faults) Intercept(options url.Values) string { return f.Call("POST", "/intercept", options) }

// Call makes any call of the API, and returns the response's body.
func (f Faults) Call(method, path string, options url.Values) string {
	f.T.Helper()
	endpoint := os.Getenv("SPLITBRAIN_URL")
	if endpoint == "" {
		f.T.Fatal("SPLITBRAIN_URL is not set: run this test with splitbrain")
	}
	request, err := http.NewRequest(method, endpoint+path+"?"+options.Encode(), nil)
	if err != nil {
		f.T.Fatal(err)
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		f.T.Fatal(err)
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err != nil {
		f.T.Fatal(err)
	}
	text := strings.TrimSpace(string(body))
	if response.StatusCode != http.StatusOK {
		f.T.Fatalf("%s %s: %d: %s", method, path, response.StatusCode, text)
	}
	return text
}
