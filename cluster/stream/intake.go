package stream

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/palisade/palisade/cluster/internal/peerpb"
)

// intake processes what the upstreams send, one upstream after the other.
type intake struct {
	*NonVoter
	link     *upstream
	silence  *time.Timer
	detached <-chan time.Time  // fires when the upstream has had no upstream for too long
	sink     raft.SnapshotSink // of the snapshot that is being received, nil if there is none
	left     uint64            // bytes of the snapshot that are still missing

	arrived time.Time // when data was last seen to arrive
	partial int64     // link.partial() at that time
}

// transferTimeouts is the number of heartbeat timeouts for which a transfer may stall. TCP pauses on a congested link, and giving up loses
// what has arrived of a message or a snapshot.
const transferTimeouts = 4

// heard restarts the wait for the next message.
func (in *intake) heard() {
	in.arrived, in.partial = time.Now(), 0
	in.silence.Reset(in.opts.Heartbeat)
}

// checkProgress is called when no message has arrived for a heartbeat timeout. It returns an error unless a transfer is still going on.
func (in *intake) checkProgress() error {
	partial := in.link.partial()
	if partial != in.partial || len(in.link.frames) > 0 { // messages wait if this node is the slow one
		in.arrived, in.partial = time.Now(), partial
	} else if transferring := partial > 0 || in.sink != nil; !transferring || time.Since(in.arrived) >= transferTimeouts*in.opts.Heartbeat {
		return fmt.Errorf("%s is silent", in.link.id)
	}
	in.silence.Reset(in.opts.Heartbeat)
	return nil
}

// adopt starts to receive from an upstream.
func (in *intake) adopt(l *upstream) {
	in.link, in.detached = l, nil
	in.current.Store(l)
	in.heard()
	l.reader.Go(func() {
		room := in.opts.Server.Room() // it may have changed since the stream was opened
		for {
			_ = l.conn.Send(&peerpb.FollowUp{Room: room}) // an error is ignored, because the reader sees the end of the stream
			select {
			case room = <-in.opts.Server.rooms:
			case <-l.done:
				return
			}
		}
	})
	_ = in.hear(l.first) // the finder has already checked the path
	in.opts.Logger.Debug("following", "source", l.id, "path", l.first.GetPath(), "index", in.Index())
}

// change switches to a better upstream.
func (in *intake) change(to *upstream) {
	if in.sink != nil {
		to.close()
		return
	}
	in.opts.Logger.Info("receiving the log from a better upstream", "was", in.link.id, "source", to.id, "depth", len(to.first.GetPath()))
	in.link.close()
	in.adopt(to)
}

func (in *intake) end() {
	in.silence.Stop()
	in.link.close()
	if in.sink != nil {
		if err := in.sink.Cancel(); err != nil {
			in.opts.Logger.Warn("what came of a snapshot could not be removed", "err", err)
		}
	}
	in.view.detach()
	in.opts.Server.Detach()
}

// message processes one message of the upstream. open is false if the stream has ended.
func (in *intake) message(m *peerpb.FollowDown, open bool) error {
	if !open {
		return fmt.Errorf("%s: %w", in.link.id, in.link.err)
	}
	in.heard()
	switch what := m.GetWhat().(type) {
	case *peerpb.FollowDown_Beat:
		if what.Beat.GetAttached() {
			in.detached = nil
		} else if in.detached == nil {
			in.detached = time.After(in.patience())
		}
		return in.hear(what.Beat)
	case *peerpb.FollowDown_Entries:
		if in.sink != nil {
			return errors.New("entries came inside of a snapshot")
		}
		return in.entries(what.Entries.GetEntries())
	case *peerpb.FollowDown_Snapshot:
		return in.begin(what.Snapshot)
	case *peerpb.FollowDown_Chunk:
		return in.chunk(what.Chunk)
	default:
		return fmt.Errorf("%s said %T", in.link.id, what)
	}
}

// begin processes the description of a snapshot.
func (in *intake) begin(m *peerpb.FollowSnapshot) (err error) {
	if in.sink != nil {
		return errors.New("a snapshot came inside of another")
	}
	in.opts.Logger.Info("receiving a snapshot", "source", in.link.id, "index", m.GetIndex(), "bytes", m.GetSize())
	in.left = m.GetSize()
	in.sink, err = in.log.receive(m)
	return err
}

// chunk processes a part of a snapshot. After the last part, the snapshot replaces the log.
func (in *intake) chunk(data []byte) error {
	if in.sink == nil || uint64(len(data)) > in.left {
		return errors.New("a part of a snapshot came that belongs to none")
	}
	if _, err := in.sink.Write(data); err != nil {
		return err
	}
	if in.left -= uint64(len(data)); in.left > 0 {
		return nil
	}
	whole := in.sink
	in.sink = nil
	if err := in.log.install(whole); err != nil {
		return err
	}
	in.stored(in.Index())
	return nil
}

// entries stores received entries, together with those that arrived after them, so that they share a disk write.
func (in *intake) entries(got []*peerpb.FollowEntry) error {
	for len(got) < maxBatch {
		select {
		case m, open := <-in.link.frames:
			if e := m.GetEntries().GetEntries(); open && e != nil {
				got = append(slices.Clip(got), e...)
				continue
			}
			if err := in.log.append(got, in.stored); err != nil {
				return err
			}
			return in.message(m, open)
		default:
			return in.log.append(got, in.stored)
		}
	}
	return in.log.append(got, in.stored)
}
