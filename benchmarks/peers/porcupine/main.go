// Checks history files with Porcupine and prints one JSON line per file.
//
// The verdict is `unknown` if the time limit is reached. Memory use is polled every few milliseconds; above the limit,
// the program reports `out of memory` and exits.
package main

import (
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"runtime/debug"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/anishathalye/porcupine"
)

const (
	memoryLookEvery = 5 * time.Millisecond
	repeatsMax      = 200
	repeatsFor      = 500 * time.Millisecond
)

// answer is one line of output. Seconds covers only the call of the checker, and is the fastest of several for short
// checks. PeakBytes is the peak resident memory of the process, and AddedBytes is the increase during the check.
type answer struct {
	File           string            `json:"file"`
	Verdict        string            `json:"verdict"`
	Seconds        float64           `json:"seconds"`
	CPUSeconds     float64           `json:"cpu_seconds"`
	ReadCPUSeconds float64           `json:"read_cpu_seconds"`
	Operations     int               `json:"operations"`
	AddedBytes     int64             `json:"added_bytes"`
	PeakBytes      int64             `json:"peak_bytes"`
	Keys           map[string]string `json:"keys,omitempty"`
}

func main() {
	model := flag.String("model", "cas-register", "register, cas-register or kv")
	failed := flag.String("failed-cas", "drop", "drop or assert")
	seconds := flag.Float64("seconds", 20, "time limit per file")
	megabytes := flag.Int64("megabytes", 4000, "memory limit of this process")
	eachKey := flag.Bool("each-key", false, "report a separate verdict for each key")
	flag.Parse()
	debug.SetMemoryLimit(*megabytes * 1_000_000)
	for _, path := range flag.Args() {
		chosen, err := newModel(*model, *failed == "assert")
		if err == nil {
			err = check(path, chosen, time.Duration(*seconds*float64(time.Second)), *megabytes*1_000_000, *eachKey)
		}
		if err != nil {
			fmt.Fprintln(os.Stderr, err)
			os.Exit(2)
		}
	}
}

func check(path string, model *dataType, limit time.Duration, memoryBytes int64, eachKey bool) error {
	began := cpuTime()
	history, err := readHistory(path, model)
	if err != nil {
		return err
	}
	result := answer{File: path, Operations: len(history.operations), ReadCPUSeconds: (cpuTime() - began).Seconds()}
	debug.FreeOSMemory()
	result.PeakBytes = status("VmHWM:")
	if err := os.WriteFile("/proc/self/clear_refs", []byte("5"), 0); err != nil {
		return err
	}
	before := status("VmRSS:")
	measured := func() {
		peak := status("VmHWM:")
		result.AddedBytes, result.PeakBytes = peak-before, max(peak, result.PeakBytes)
	}
	stop := make(chan struct{})
	go watch(stop, memoryBytes, func(since time.Duration) {
		result.Verdict, result.Seconds = "out of memory", since.Seconds()
		measured()
		report(&result)
		os.Exit(0)
	})
	if eachKey {
		result.Keys = map[string]string{}
		for _, part := range byKey(history.operations) {
			verdict := porcupine.CheckOperationsTimeout(model.model, part, limit)
			result.Keys[history.keys[part[0].Input.(*input).key]] = strings.ToLower(string(verdict))
		}
	} else {
		result.Verdict, result.Seconds, result.CPUSeconds = best(model.model, history.operations, limit)
	}
	close(stop)
	measured()
	report(&result)
	return nil
}

// best repeats a short check, and returns the verdict with the wall time and CPU time of the fastest repetition.
func best(model porcupine.Model, operations []porcupine.Operation, limit time.Duration) (string, float64, float64) {
	var verdict porcupine.CheckResult
	least, used, began := 2*limit, time.Duration(0), time.Now()
	for range repeatsMax {
		start, before := time.Now(), cpuTime()
		verdict = porcupine.CheckOperationsTimeout(model, operations, limit)
		if took := time.Since(start); took < least {
			least, used = took, cpuTime()-before
		}
		if time.Since(began) > repeatsFor {
			break
		}
	}
	return strings.ToLower(string(verdict)), least.Seconds(), used.Seconds()
}

// cpuTime returns the CPU time used by all threads of this process.
func cpuTime() time.Duration {
	var usage syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &usage); err != nil {
		panic(err)
	}
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}

// watch calls `exceeded` when resident memory exceeds the limit.
func watch(stop <-chan struct{}, memoryBytes int64, exceeded func(since time.Duration)) {
	began, ticks := time.Now(), time.NewTicker(memoryLookEvery)
	defer ticks.Stop()
	for {
		select {
		case <-stop:
			return
		case <-ticks.C:
			if status("VmRSS:") > memoryBytes {
				exceeded(time.Since(began))
			}
		}
	}
}

// status returns a memory field of /proc/self/status, in bytes.
func status(name string) int64 {
	text, err := os.ReadFile("/proc/self/status")
	if err != nil {
		panic(err)
	}
	_, rest, _ := strings.Cut(string(text), name)
	kilobytes, err := strconv.ParseInt(strings.Fields(rest)[0], 10, 64)
	if err != nil {
		panic(err)
	}
	return kilobytes * 1024
}

func report(result *answer) {
	if err := json.NewEncoder(os.Stdout).Encode(result); err != nil {
		panic(err)
	}
}
