package api

import (
	"strconv"
	"strings"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/util/text"
)

// ParseBlockTarget is ParseTarget, but also accepts the targets of blocks with peers.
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
func parseSenders(field string, peers *wire.Peers) (*fsm.Senders, *wire.Problem) {
	if peers == nil {
		return nil, nil
	}
	out := &fsm.Senders{List: text.Trim(peers.List)}
	for i, given := range peers.Prefixes {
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

func wireSenders(peers *fsm.Senders) *wire.Peers {
	switch {
	case peers == nil:
		return nil
	case peers.List != "":
		return &wire.Peers{List: peers.List}
	}
	return &wire.Peers{Prefixes: Each(peers.Prefixes, PrefixText)}
}

// filterText says in English what a block with peers does, for example "tcp/22 closed except for 192.0.2.0/24".
func filterText(e *wire.Effect) string {
	ports := strings.Join(Each(e.Ports, wire.Port.String), ", ")
	switch {
	case e.ExceptFrom != nil:
		return ports + " closed except for " + e.ExceptFrom.String()
	case ports != "":
		return ports + " closed for " + e.From.String()
	case e.NewOnly:
		return "no new connections from " + e.From.String()
	}
	return "no packets from " + e.From.String()
}
