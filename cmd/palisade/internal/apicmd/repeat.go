package apicmd

import (
	"errors"

	"github.com/palisade/palisade/httpapi/client"
	"github.com/palisade/palisade/httpapi/wire"
)

// RetryOnConflict retries a read-modify-write that fails with a revision mismatch. Mismatches happen even with a single user, because
// agents update VMs in the background, and a follower can serve a stale read.
func RetryOnConflict(write client.Write, readAndWrite func(client.Write) error) error {
	const maxAttempts = 5
	for attempt := 1; ; attempt++ {
		err := readAndWrite(write)
		p, refused := errors.AsType[*client.Problem](err)
		if !refused || p.Code != wire.CodeRevision || write.Preview != nil || attempt == maxAttempts { // a dry run would print twice
			return err
		}
	}
}

// change sends a write whose content was made from an object that the command has read. w.IfMatch is the revision of that object. change
// returns the result of send.
//
// If the answer is lost and the user repeats the command with the same key, the command reads a newer revision. The fleet takes that for
// another request and refuses the key. A dry run then tells whether the object has everything that was asked for. If so, the change is
// done, and change returns the object as it was read. It does not simply repeat the write with another key, because that could undo what
// somebody else has changed since.
func change[T any](w client.Write, read T, send func(client.Write) (T, error)) (T, error) {
	now, err := send(w)
	if p, ok := errors.AsType[*client.Problem](err); !ok || p.Code != wire.CodeKeyUsed {
		return now, err
	}
	try := client.Write{IfMatch: w.IfMatch, Preview: new(client.Preview)}
	if _, failed := send(try); failed != nil || try.Preview.Would.Problem != nil || revision(&try.Preview.Would) != w.IfMatch {
		return now, err
	}
	if w.Wait {
		w.Key = "" // this write changes nothing, but its answer has the receipts
		return send(w)
	}
	return read, nil
}

// revision returns the revision of the object that a write would leave. A write that changes nothing keeps it.
func revision(outcome *wire.Outcome) uint64 {
	switch {
	case outcome.Block != nil:
		return outcome.Block.Revision
	case outcome.VM != nil:
		return outcome.VM.Revision
	case outcome.Account != nil:
		return outcome.Account.Revision
	case outcome.Settings != nil:
		return outcome.Settings.Revision
	}
	return 0
}
