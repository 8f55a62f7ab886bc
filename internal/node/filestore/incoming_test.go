package filestore

import (
	"bytes"
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/util/loop"
	"github.com/palisade/palisade/internal/util/stall"
)

func TestAFileCrossesASlowLinkOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t, 2)
		origin, receiver := f.nodes[0], f.nodes[1]
		defer receiver.incoming.close()
		data := `"` + strings.Repeat("a", 2*partBytes) + `"`
		f.must(f.dirOf(origin, "n0").Put("a.json", []byte(data)))
		var sent, bytesPerSecond atomic.Int64
		receiver.opts.Ask = func(ctx context.Context, node string, q fsm.Query) (fsm.Report, error) {
			report, err := f.ask(ctx, node, q)
			for body := bytes.NewReader(report.Answers[string(askRead)]); body.Len() > 0; {
				if !loop.Sleep(ctx, time.Second) {
					return fsm.Report{}, context.Cause(ctx)
				}
				n, _ := stall.Reader(ctx, body).Read(make([]byte, bytesPerSecond.Load()))
				sent.Add(int64(n))
			}
			return report, err
		}
		_, err := receiver.download(t.Context(), "n0", fileName{shard{Store: "bills", Key: "n0"}, "a.json"})
		if err == nil || !strings.Contains(err.Error(), "nothing arrived for 15s") {
			t.Errorf("on a dead link: %v", err)
		}

		bytesPerSecond.Store(32_000) // one part takes three times askTimeout
		err = errCopying
		for round := 0; errors.Is(err, errCopying) && round < 100; round++ {
			err = origin.round(t.Context(), "bills", f.peers)
		}
		f.must(err)
		if got := f.contents("n0", "a.json"); len(got) != 2 || got[1] != data || sent.Load() > int64(len(data))*3/2 {
			t.Errorf("%d nodes have the file of %d bytes, after %d bytes were sent", len(got), len(data), sent.Load())
		}
	})
}
