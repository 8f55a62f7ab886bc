package supervisor

import (
	"slices"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/objects"
)

// verdict is the result of feature.Parts.Screen.
type verdict struct {
	instead fsm.Op
	refused *fsm.Error
	err     error
}

// screen returns the proxy of Screen. While the feature is unavailable, it fails closed for the feature's own kinds, whose secrets nobody
// would seal, and open for all other ops. It returns nil if the feature has nothing to check.
func (f *Feature) screen() func(fsm.Op) (fsm.Op, *fsm.Error, error) {
	own, hasScreen := f.ownKinds(), f.shape.Screen != nil
	if len(own) == 0 && !hasScreen {
		return nil
	}
	seesAll := hasScreen && len(f.shape.Screened) == 0
	return func(op fsm.Op) (fsm.Op, *fsm.Error, error) {
		var v verdict
		var unavailable error
		kind := writtenKind(op)
		if seesAll || hasScreen && slices.Contains(f.shape.Screened, kind) {
			v, unavailable = f.callScreen(op)
		} else if own[kind] {
			_, unavailable = f.available(false)
		}
		if unavailable != nil && own[kind] {
			// An error instead of a refusal would fail all commands that are appended together with this one, including blocks.
			return nil, &fsm.Error{Code: fsm.CodeConflict, Detail: "the leader can't accept this now: " + unavailable.Error()}, nil
		}
		return v.instead, v.refused, v.err
	}
}

func (f *Feature) callScreen(op fsm.Op) (verdict, error) {
	return try(f, callback{name: request + "Screen"}, func(p *feature.Parts) (v verdict) {
		v.instead, v.refused, v.err = p.Screen(op)
		return v
	})
}

// writtenKind returns what an op writes, in the terms of feature.Parts.Screened; "" for other ops.
func writtenKind(op fsm.Op) string {
	switch op := op.(type) {
	case fsm.PutObject:
		return op.Kind
	case fsm.DescribeList:
		if op.Source != nil && *op.Source != (fsm.ListSource{}) {
			return feature.ScreenedFeeds
		}
	}
	return ""
}

// ownKinds returns the kinds that the feature screens, and those that name it as their only writer.
func (f *Feature) ownKinds() map[string]bool {
	own := map[string]bool{}
	for _, kind := range f.shape.Screened {
		own[kind] = true
	}
	for kind := range objects.Kinds() {
		if kind.Feature == f.def.Name {
			own[kind.Name()] = true
		}
	}
	return own
}
