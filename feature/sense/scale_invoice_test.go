package sense_test

import (
	"bytes"
	"encoding/binary"
	"encoding/csv"
	"encoding/json"
	"fmt"
	"net/http"
	"runtime"
	"slices"
	"time"

	"github.com/palisade/palisade/internal/testutil/cputime"
)

const (
	slotsPerDay  = 288 // the ledger has a rate for each five minutes
	bytesPerSlot = 300 * bytesPerSecond
)

// measureInvoice gives all VMs traffic on the first days of the last month, and gets that month's invoice. The nodes' loops must have
// ended, so that they add nothing to the measured CPU time.
func (f *fleet) measureInvoice(days int) (calls int, cpu time.Duration) {
	now := time.Now().UTC()
	month := time.Date(now.Year(), now.Month()-1, 1, 0, 0, 0, 0, time.UTC)
	for _, n := range f.nodes {
		for day := range days {
			if err := n.writeLedgerPage(month.AddDate(0, 0, day)); err != nil {
				f.t.Fatal(err)
			}
		}
	}
	runtime.GC()
	before := cputime.Used()
	body, calls := f.request(http.MethodGet, "/v1/traffic-invoice.csv?month="+month.Format("2006-01"), "")
	cpu = cputime.Used() - before

	lines, err := csv.NewReader(bytes.NewReader(body)).ReadAll()
	if err != nil || len(lines) != 1+len(f.nodes)*vmsPerNode {
		f.t.Fatalf("the invoice has %d lines: %v", len(lines), err)
	}
	sum := days * slotsPerDay * bytesPerSlot
	for column, want := range map[string]any{
		"allowance": quotaBytes, "bytes_in": sum, "bytes_out": sum, "used": 2 * sum,
		"p95_in": 8 * bytesPerSecond, "p95_out": 8 * bytesPerSecond, "incomplete": false,
	} {
		for _, line := range lines[1:] {
			if line[slices.Index(lines[0], column)] != fmt.Sprint(want) {
				f.t.Fatalf("the invoice has the line %v, want %s = %v", line, column, want)
			}
		}
	}
	return calls, cpu
}

// writeLedgerPage writes a day of ordinary traffic in the format of feature/quota. To simulate a month would take too long.
func (n *node) writeLedgerPage(day time.Time) error {
	type row struct {
		VM    string `json:"vm"`
		Owner string `json:"owner"`
		From  int64  `json:"from"`
		In    any    `json:"in"`
		Out   any    `json:"out"`
	}
	const sum = slotsPerDay * bytesPerSlot
	rates, page := bytes.Repeat(binary.AppendUvarint(nil, bytesPerSlot), slotsPerDay), map[string][]row{}
	for _, g := range n.guests {
		page["rows"] = append(page["rows"], row{VM: g.id, Owner: g.owner, From: day.UnixMilli(), In: sum, Out: sum})
		page["rates"] = append(page["rates"], row{VM: g.id, Owner: g.owner, From: day.UnixMilli(), In: rates, Out: rates})
	}
	data, err := json.Marshal(page)
	if err != nil {
		return err
	}
	ledger, err := n.parts["quota"].Stores[0].Own()
	if err != nil {
		return err
	}
	return ledger.Put(day.Format(time.DateOnly)+".json", data)
}
