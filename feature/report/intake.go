package report

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"runtime/debug"
	"time"

	"github.com/palisade/palisade/feature/report/internal/parse"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/linux/sandbox"
	"github.com/palisade/palisade/internal/util/memory"
)

// The functions in this file handle a whole mail. They avoid copies of it, because mail may add only 100 MiB to the agent.

// largeMail is the size from which a mail is worth a garbage collection.
const largeMail = 4 << 20

// readBody gives the sender one minute, because other mails wait meanwhile.
func readBody(w http.ResponseWriter, r *http.Request) ([]byte, error) {
	_ = http.NewResponseController(w).SetReadDeadline(time.Now().Add(time.Minute)) // fails only with a test's recorder
	if r.ContentLength <= 0 || r.ContentLength > parse.MaxBytes {                  // the route limits the body
		return io.ReadAll(r.Body)
	}
	if r.ContentLength > largeMail {
		debug.FreeOSMemory() // the buffers of the previous mail may still count as live
	}
	data := make([]byte, r.ContentLength)
	_, err := io.ReadFull(r.Body, data)
	return data, err
}

// parser is the type of parse.ReadIsolated.
type parser func(context.Context, []byte, time.Time) (parse.Report, error)

// parseReport parses a mail or file in a child process. Errors are problems of the API.
func (d *desk) parseReport(ctx context.Context, data []byte) (parse.Report, error) {
	memory.LimitGarbage()
	read, err := d.read(ctx, data, d.node.Now())
	switch {
	case errors.Is(err, sandbox.ErrUnavailable):
		return read, api.Refuse(wire.CodeNotReady, "%s", err)
	case err != nil:
		return read, api.Refuse(wire.CodeInvalid, "%s", err)
	}
	return read, nil
}

// encode is json.Marshal, without the copies that it would make of an original.
func encode(content any) ([]byte, error) {
	memory.LimitGarbage() // a table yields thousands of reports while its mail is in memory
	o, isOriginal := content.(*original)
	if !isOriginal {
		return json.Marshal(content)
	}
	if len(o.Data) > largeMail {
		debug.FreeOSMemory() // the buffers for the parser's result may still count as live
	}
	begin, end := `{"data":"`, `"}`
	if o.AdminsOnly {
		end = `","admins_only":true}`
	}
	out := make([]byte, 0, len(begin)+base64.StdEncoding.EncodedLen(len(o.Data))+len(end))
	return append(base64.StdEncoding.AppendEncode(append(out, begin...), o.Data), end...), nil
}
