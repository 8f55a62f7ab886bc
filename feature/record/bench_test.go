package record

import (
	"fmt"
	"testing"
	"time"

	"github.com/palisade/palisade/httpapi/apitest"
	"github.com/palisade/palisade/internal/testutil/cputime"
	"github.com/palisade/palisade/internal/testutil/wait"
)

// BenchmarkRecord has one node write samples into a MariaDB server on this machine: first as fast as possible, then 10,000 rows a second.
// It measures the CPU time of this process, which does what an agent does for the record and nothing else.
func BenchmarkRecord(b *testing.B) {
	s := newServer(b, b.TempDir(), "--innodb-buffer-pool-size=1G", "--innodb-log-file-size=256M") // as on a machine for the database alone
	f := apitest.New(b)
	f.Form()
	a := run(b, f, s.config(), "n1", b.TempDir(), false)
	samples := traffic(minute, batchRows)
	publish := func(batches int) {
		for range batches {
			samples.Begin = samples.Begin.Add(time.Minute)
			a.Samples(new(*samples))
		}
	}
	wait := func(rows uint64) {
		wait.Succeeds(b, "all rows are written", func() error {
			if got := a.state(); got.Written != rows || got.Lost != 0 {
				return fmt.Errorf("%+v", got)
			}
			return nil
		})
	}
	publish(1)
	wait(batchRows)
	for b.Loop() {
		const batches = 60
		rows, began := a.state().Written, time.Now()
		publish(batches)
		wait(rows + batches*batchRows)
		b.ReportMetric(batches*batchRows/time.Since(began).Seconds(), "rows/s")

		const seconds, rate = 20, 10_000
		rows, began = a.state().Written, time.Now()
		before := cputime.Used()
		for i := range seconds {
			time.Sleep(time.Until(began.Add(time.Duration(i) * time.Second)))
			publish(rate / batchRows)
		}
		time.Sleep(time.Until(began.Add(seconds * time.Second)))
		b.ReportMetric(100*(cputime.Used()-before).Seconds()/time.Since(began).Seconds(), "%core")
		wait(rows + seconds*rate)
	}
}

// BenchmarkTopSenders asks for the top senders of the last week, as docs/guides/database.md does, with 200 VMs and two million rows.
func BenchmarkTopSenders(b *testing.B) {
	s := newServer(b, b.TempDir())
	if err := migrate(b.Context(), s.root); err != nil {
		b.Fatal(err)
	}
	fillHours(b, s, 200, 7*24)
	query := example(b, "Who sent the most")
	for b.Loop() {
		s.query(query)
	}
}
