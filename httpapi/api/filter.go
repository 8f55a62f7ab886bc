package api

import (
	"strconv"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/util/text"
)

// ParseBlockTarget is ParseTarget, but also accepts the targets of filters.
func ParseBlockTarget(location string, t wire.Target) (fsm.Target, *wire.Problem) {
	if !t.IsIncoming() {
		return ParseTarget(location, t)
	}
	out := fsm.Target{ToVM: text.Trim(t.ToVM), ToAccount: text.Trim(t.ToAccount)}
	if t != t.Receiver().Incoming() || (out.ToVM == "") == (out.ToAccount == "") {
		return fsm.Target{}, RefuseField(location, t, "want exactly one of vm, prefix, account, list, to_vm and to_account")
	}
	return out, nil
}

// parseSenders converts the field from or except_from of a request, which may be nil.
func parseSenders(field string, senders *wire.Peers) (*fsm.Senders, *wire.Problem) {
	if senders == nil {
		return nil, nil
	}
	out := &fsm.Senders{List: text.Trim(senders.List)}
	for i, given := range senders.Prefixes {
		p, refused := ParsePrefix(field, text.Trim(given))
		if refused == nil {
			refused = fsm.CheckPrefix(field, p)
		}
		if refused != nil {
			return nil, Refusal(refused, Fields{field: At("body."+field+".prefixes["+strconv.Itoa(i)+"]", given)})
		}
		out.Prefixes = append(out.Prefixes, p)
	}
	return out, nil
}

func wireSenders(senders *fsm.Senders) *wire.Peers {
	switch {
	case senders == nil:
		return nil
	case senders.List != "":
		return &wire.Peers{List: senders.List}
	}
	return &wire.Peers{Prefixes: Each(senders.Prefixes, PrefixText)}
}
