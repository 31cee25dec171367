package main

import (
	"encoding/json"
	"fmt"
	"hash/maphash"

	"github.com/anishathalye/porcupine"
)

// dataType is a sequential data type: a conversion from events to operations, and Porcupine's model for them.
// An operation that carries no information, such as a failed write or an indeterminate read, has no input.
type dataType struct {
	operation func(invoked *invocation, completed *event) (in *input, out *output, err error)
	model     porcupine.Model
}

// function identifies the kind of an operation. It is an integer because every step of the search compares it.
type function uint8

const (
	read function = iota
	write
	cas
	put
	add
)

// input holds the arguments of an operation. Register values are interned as integers, and 0 is null.
type input struct {
	key      int32
	does     function
	from, to int32
	text     string
}

// output holds the result of an operation, if it is known.
type output struct {
	known, refused bool
	value          int32
	text           string
}

func newModel(name string, assertFailed bool) (*dataType, error) {
	switch name {
	case "register", "cas-register":
		return newRegister(assertFailed), nil
	case "kv":
		return newStore(), nil
	}
	return nil, fmt.Errorf("there is no model %q", name)
}

func newRegister(assertFailed bool) *dataType {
	numbers := map[string]int32{"null": 0, "": 0}
	number := func(text []byte) int32 {
		known, ok := numbers[string(text)]
		if !ok {
			known = int32(len(numbers))
			numbers[string(text)] = known
		}
		return known
	}
	return &dataType{
		operation: func(invoked *invocation, completed *event) (*input, *output, error) {
			return registerOperation(invoked, completed, number, assertFailed)
		},
		model: porcupine.Model{
			Partition: byKey,
			Init:      func() interface{} { return int32(0) },
			Step:      stepRegister,
			Hash:      func(state interface{}) uint64 { return uint64(state.(int32)) * 0x9e3779b97f4a7c15 },
		},
	}
}

func registerOperation(
	invoked *invocation, completed *event, number func([]byte) int32, assertFailed bool,
) (*input, *output, error) {
	in, out := &input{key: invoked.key}, &output{known: completed.kind == "ok"}
	switch invoked.f {
	case "read":
		in.does = read
		out.value = number(completed.value)
		if !out.known {
			return nil, nil, nil
		}
	case "write":
		in.does = write
		in.to = number(invoked.value)
		if completed.kind == "fail" {
			return nil, nil, nil
		}
	case "cas":
		in.does = cas
		var pair []json.RawMessage
		if err := json.Unmarshal(invoked.value, &pair); err != nil || len(pair) != 2 {
			return nil, nil, fmt.Errorf("a cas takes a pair, not %s", invoked.value)
		}
		in.from, in.to = number(pair[0]), number(pair[1])
		if completed.kind == "fail" {
			return failedCas(in, completed, number, assertFailed)
		}
	default:
		return nil, nil, fmt.Errorf("a register has no operation %q", invoked.f)
	}
	return in, out, nil
}

// failedCas treats a failed CAS as a read of the value that it reports. Without such a value, the CAS is either
// dropped or asserts that the register did not hold the expected value.
func failedCas(
	in *input, completed *event, number func([]byte) int32, assertFailed bool,
) (*input, *output, error) {
	var refusal struct {
		Current json.RawMessage `json:"current"`
	}
	if completed.error != nil && completed.error[0] == '{' {
		if err := json.Unmarshal(completed.error, &refusal); err != nil {
			return nil, nil, err
		}
	}
	switch {
	case refusal.Current != nil:
		return &input{key: in.key, does: read}, &output{known: true, value: number(refusal.Current)}, nil
	case assertFailed:
		return in, &output{known: true, refused: true}, nil
	}
	return nil, nil, nil
}

func stepRegister(state, asked, answered interface{}) (bool, interface{}) {
	held, in, out := state.(int32), asked.(*input), answered.(*output)
	switch {
	case in.does == read:
		return out.value == held, state
	case in.does == write:
		return true, in.to
	case out.refused:
		return in.from != held, state
	case in.from == held:
		return true, in.to
	}
	// An indeterminate compare-and-set may have failed.
	return !out.known, state
}

func newStore() *dataType {
	seed := maphash.MakeSeed()
	return &dataType{
		operation: storeOperation,
		model: porcupine.Model{
			Partition: byKey,
			Init:      func() interface{} { return "" },
			Step:      stepStore,
			Hash:      func(state interface{}) uint64 { return maphash.String(seed, state.(string)) },
		},
	}
}

// storeOperation converts a key-value operation, treating null as the empty string.
func storeOperation(invoked *invocation, completed *event) (*input, *output, error) {
	in, out := &input{key: invoked.key}, &output{known: completed.kind == "ok"}
	raw, into := invoked.value, &in.text
	switch invoked.f {
	case "get":
		in.does = read
		if !out.known {
			return nil, nil, nil
		}
		raw, into = completed.value, &out.text
	case "put", "append":
		in.does = put
		if invoked.f == "append" {
			in.does = add
		}
		if completed.kind == "fail" {
			return nil, nil, nil
		}
	default:
		return nil, nil, fmt.Errorf("a store has no operation %q", invoked.f)
	}
	if raw == nil {
		return in, out, nil
	}
	if err := json.Unmarshal(raw, into); err != nil {
		return nil, nil, fmt.Errorf("a store holds texts, not %s", raw)
	}
	return in, out, nil
}

func stepStore(state, asked, answered interface{}) (bool, interface{}) {
	held, in := state.(string), asked.(*input)
	switch in.does {
	case read:
		return answered.(*output).text == held, state
	case put:
		return true, in.text
	}
	return true, held + in.text
}

// byKey partitions operations by key, ordered by key number.
func byKey(operations []porcupine.Operation) [][]porcupine.Operation {
	var parts [][]porcupine.Operation
	for _, operation := range operations {
		key := int(operation.Input.(*input).key)
		for len(parts) <= key {
			parts = append(parts, nil)
		}
		parts[key] = append(parts[key], operation)
	}
	kept := parts[:0]
	for _, part := range parts {
		if len(part) > 0 {
			kept = append(kept, part)
		}
	}
	return kept
}
