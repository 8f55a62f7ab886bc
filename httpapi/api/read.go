package api

import (
	"context"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/wire"
)

// View returns the state for an answer, and the headers with its age.
func (s *Shared) View(ctx context.Context, in ReadInput) (*fsm.View, ReadHeaders, error) {
	b := s.Opts.Backend
	if in.Consistency == "strong" {
		v, err := s.StrongView(ctx)
		if err != nil {
			return nil, ReadHeaders{}, err
		}
		return v, ReadHeaders{Index: v.Index()}, nil
	}
	// The status is read first, so that the view is never older than the header says.
	age := s.Age(b.Status())
	v := b.View()
	return v, ReadHeaders{Index: v.Index(), Age: age}, nil
}

// KnownView is View for answers about VMs and blocks. A node without any state must not answer that there are none.
func (s *Shared) KnownView(ctx context.Context, in ReadInput) (*fsm.View, ReadHeaders, error) {
	v, h, err := s.View(ctx, in)
	if err == nil {
		err = StateMissing(v)
	}
	return v, h, err
}

// StateMissing returns an error if this node does not have the fleet's state yet.
func StateMissing(v *fsm.View) error {
	if v.Index() > 0 {
		return nil
	}
	return Refuse(wire.CodeNotReady,
		"this node does not have the fleet's state yet: what is blocked is unknown here. Its kernel continues to enforce the blocks that it has")
}

// StrongView returns a view with every write that was answered before the call.
func (s *Shared) StrongView(ctx context.Context) (*fsm.View, error) {
	ctx, cancel := context.WithTimeout(ctx, s.Opts.ProposeTimeout)
	defer cancel()
	index, err := s.Opts.Backend.ReadIndex(ctx)
	if err == nil {
		v := s.Opts.Backend.View()
		w := s.Opts.Backend.Watch(v.Index())
		for v.Index() < index && ctx.Err() == nil {
			// ErrCompacted comes with a view too; any other error is that of ctx.
			if next, _, _ := w.Next(ctx); next != nil {
				v = next
			}
		}
		if v.Index() >= index {
			return v, nil
		}
		err = ctx.Err()
	}
	return nil, Refuse(wire.CodeNoQuorum,
		"a strong read could not be confirmed (%s); without consistency=strong this node answers from what it has", FirstLine(err))
}

// Age returns how old this node's state can be, in milliseconds; -1 if that is not known.
func (s *Shared) Age(st fsm.Status) int64 {
	if st.LastContact.IsZero() {
		return -1
	}
	return max(0, s.Now().Sub(st.LastContact).Milliseconds())
}
