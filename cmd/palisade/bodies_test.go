package main

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"runtime/debug"
	"runtime/metrics"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi"
	"github.com/palisade/palisade/httpapi/api"
)

// unreadable is a body that must not be read.
type unreadable struct{ t *testing.T }

func (u unreadable) Read([]byte) (int, error) {
	u.t.Error("the body is read")
	return 0, io.EOF
}

// routesWithABody returns the routes that take a body, each with the name of a field that is an array, "x" if it has none.
func routesWithABody(t *testing.T) map[string]string {
	t.Helper()
	var d struct {
		Paths map[string]map[string]struct {
			RequestBody *struct {
				Content map[string]struct{ Schema schema }
			}
		}
	}
	text, err := os.ReadFile("../../docs/openapi.json")
	if err == nil {
		err = json.Unmarshal(text, &d)
	}
	if err != nil {
		t.Fatal(err)
	}
	schemas, routes := readDocument(t).Components.Schemas, map[string]string{}
	for path, methods := range d.Paths {
		for method, op := range methods {
			if op.RequestBody == nil {
				continue
			}
			route := strings.ToUpper(method) + " " + path
			routes[route] = "x"
			for _, c := range op.RequestBody.Content {
				if s := schemas[strings.TrimPrefix(c.Schema.Ref, "#/components/schemas/")]; s != nil {
					for name, field := range s.Properties {
						if field.Items != nil && name < routes[route] {
							routes[route] = name
						}
					}
				}
			}
		}
	}
	return routes
}

// heapGrowth returns by how many bytes the heap was larger at most while a function ran.
func heapGrowth(do func()) uint64 {
	heap := func() uint64 {
		sample := []metrics.Sample{{Name: "/memory/classes/heap/objects:bytes"}}
		metrics.Read(sample)
		return sample[0].Value.Uint64()
	}
	before, done := heap(), make(chan struct{})
	go func() {
		defer close(done)
		do()
	}()
	for most, tick := before, time.Tick(time.Millisecond); ; {
		most = max(most, heap())
		select {
		case <-done:
			return max(most, heap()) - before
		case <-tick:
		}
	}
}

// TestSlowLimitsComeBeforeTheCost sends each route bodies that are too long, and bodies that are short but have very many parts. The heap
// must not grow beyond a budget.
func TestSlowLimitsComeBeforeTheCost(t *testing.T) {
	const budget = 100 << 20
	defer debug.SetGCPercent(debug.SetGCPercent(50))
	f, tokens := walkedFleet(t)
	s, err := httpapi.New(withFeatures(t, api.Options{Backend: f}))
	if err != nil {
		t.Fatal(err)
	}
	send := func(route string, body io.Reader, length int64) (status int, growth uint64) {
		method, path, _ := strings.Cut(route, " ")
		r := httptest.NewRequestWithContext(t.Context(), method, sample(path), body)
		r.ContentLength = length
		r.Header.Set("Authorization", "Bearer "+tokens[fsm.ScopeAdmin])
		r.Header.Set("Expect", "100-continue") // else the server reads a refused body to its end
		w := httptest.NewRecorder()
		growth = heapGrowth(func() { s.Handler().ServeHTTP(w, r) })
		return w.Code, growth
	}
	many := func(value string, n int) string { return "[" + strings.Repeat(value+",", n) + value + "]}" } // the end of an object
	bodies := map[string]string{
		"short lines": strings.Repeat("a\n", 8_000_000), "cells": strings.Repeat(strings.Repeat(",", 60_000)+"\n", 250),
		"objects": many("{}", 340_000), "numbers": many("0", 500_000), "texts": many(`""`, 2_500_000),
		"objects below the limit": many("{}", 19_000), "numbers below the limit": many("0", 105_000),
		"words": `{"text":"` + strings.Repeat("ab ", 330_000) + `"}`,
	}
	for route, array := range routesWithABody(t) {
		tooLong := int64(5 << 30)
		if route == "POST /v1/apps/{name}/volume/load" { // as long as the largest volume
			tooLong = 1 << 50
		}
		status, _ := send(route, unreadable{t}, tooLong)
		if status == http.StatusUnauthorized || status == http.StatusForbidden { // feature/apps tests the routes of hosts
			continue
		}
		if status != http.StatusRequestEntityTooLarge {
			t.Errorf("%s answers %d GiB with %d", route, tooLong>>30, status)
		}
		if route == "POST /v1/app-images" { // its body goes to the disk
			continue
		}
		for name, body := range bodies {
			text := io.Reader(strings.NewReader(body))
			if body[0] == '[' {
				text = io.MultiReader(strings.NewReader(fmt.Sprintf("{%q:", array)), text)
			}
			if status, n := send(route, text, -1); n > budget || status >= 500 {
				t.Errorf("%s, %s: %d, and the heap grew by %d MiB", route, name, status, n>>20)
			}
		}
	}
}
