package blocks

import (
	"cmp"
	"regexp"
	"slices"
	"strings"
	"unicode"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/state/syncstate"
	"github.com/palisade/palisade/internal/util/text/table"
)

// syncMatch decides which target each line of a sync means, or refuses the line. It has no I/O.
type syncMatch struct {
	*syncNames
	// asked has the VMs on which the sync has blocks, by the digest of the line that asked for the block. A line still refers to its VM
	// after the VM's name or address has changed.
	asked map[string][]string

	// doubtTargets and doubtWords are what refused lines may mean. The words are in lower case.
	doubtTargets map[fsm.Target]bool
	doubtWords   map[string]bool
	respelled    table.Respelled
	// understood and strange count the lines that name something in the fleet, and those that do not. newAccounts counts accounts that are
	// blocked although the fleet does not know them.
	understood, strange, newAccounts int
}

func newSyncMatch(names *syncNames) *syncMatch {
	return &syncMatch{syncNames: names, asked: map[string][]string{}, doubtTargets: map[fsm.Target]bool{}, doubtWords: map[string]bool{}}
}

// remember notes that a line has asked for a block.
func (m *syncMatch) remember(digest string, b *fsm.Block) {
	if b.Target.VM != "" && m.vms() && !slices.Contains(m.asked[digest], b.Target.VM) {
		m.asked[digest] = append(m.asked[digest], b.Target.VM)
	}
}

// known reports whether a text names a target now, or is a line that has asked for a block before.
func (m *syncMatch) known(text string) bool {
	return len(m.meanings(text)) > 0 || len(m.asked[syncstate.Digest(text)]) > 0
}

var (
	// accountID matches what can be the id of an account that has no VM yet.
	accountID = regexp.MustCompile(`^[\pL\pN][\pL\pN._@+:-]*$`)
	// domainName matches the domain names that billing systems send for web hosting. Such lines never make a list count as broken.
	domainName = regexp.MustCompile(`^([\pL\pN-]+\.)+\pL[\pL\pN-]+$`)
)

// target returns the VM, account or prefix that a line means.
func (m *syncMatch) target(l syncLine) (fsm.Target, *wire.Problem) {
	meanings, earlier := m.candidates(l)
	var p *wire.Problem
	switch {
	case len(meanings) == 0 && m.accounts && table.IsRespelled(l.text, m.isAccount):
		m.strange++
		m.respelled.Add(l.text)
		return fsm.Target{}, api.RefuseField("body", l.text, "%q is not an account of this fleet, and looks like a number that a "+
			"spreadsheet has formatted; export the column as text", api.Echo(l.text))
	case len(meanings) == 0 && m.accounts && !m.vms() && accountID.MatchString(l.text) && !table.IsMissing(l.text) &&
		(!l.title || strings.ContainsAny(l.text, "0123456789@")):
		m.newAccounts++
		return fsm.Target{Account: l.text}, nil
	case len(meanings) == 0:
		if !m.vms() || !domainName.MatchString(l.text) {
			m.strange++
		}
		m.doubt(l.text, nil)
		return fsm.Target{}, m.unknown(l.text)
	case len(meanings) > 1:
		p = m.ambiguous(l.text, meanings)
	case table.IsNull(l.text) || l.title && table.IsTitle(l.text) && len(m.asked[syncstate.Digest(l.text)]) == 0:
		p = api.ProblemAt(wire.CodeAmbiguous, api.At("body", l.text), "%q can mean %s, or be the header or an empty cell of a table; "+
			"write the id, or put a header above it", api.Echo(l.text), meanings[0])
	default:
		p = m.otherOwner(l, meanings[0], earlier)
	}
	m.understood++
	if p != nil {
		m.doubt(l.text, meanings)
		return fsm.Target{}, p
	}
	return meanings[0], nil
}

// candidates returns the targets that a line can mean now. If the line used to mean a VM that is gone, earlierOwner is that VM's last
// owner.
func (m *syncMatch) candidates(l syncLine) (meanings []fsm.Target, earlierOwner string) {
	meanings = m.meanings(l.text)
	var gone []fsm.Target
	for _, id := range m.asked[syncstate.Digest(l.text)] {
		t := fsm.Target{VM: id}
		switch vm, known := m.view.VM(id); {
		case !known:
			gone = append(gone, t)
		case vm.State == fsm.VMGone:
			gone, earlierOwner = append(gone, t), vm.Owner
		case !slices.Contains(meanings, t):
			// A stopped VM may not show its address, which would then be blocked as a prefix.
			meanings = append(slices.DeleteFunc(meanings, func(t fsm.Target) bool { return t.Prefix.IsValid() }), t)
		}
	}
	if len(meanings) == 0 && len(gone) > 0 {
		meanings = gone[len(gone)-1:]
	}
	ofOwner := func(t fsm.Target) bool { return l.owner != "" && m.ownerOf(t) == l.owner }
	if slices.ContainsFunc(meanings, ofOwner) { // other customers' VMs of the same name are not meant
		meanings = slices.DeleteFunc(meanings, func(t fsm.Target) bool { return t.VM != "" && !ofOwner(t) && m.ownerOf(t) != "" })
	}
	return meanings, earlierOwner
}

// replaced returns the VM that a line used to mean, if that VM is gone and has exemptions. Billing says that this is the same service.
func (m *syncMatch) replaced(l syncLine) string {
	for _, id := range m.asked[syncstate.Digest(l.text)] {
		if vm, known := m.view.VM(id); known && vm.State == fsm.VMGone && vm.OriginalID == "" && len(m.view.MovableExemptions(id)) > 0 {
			return id
		}
	}
	return ""
}

func (m *syncMatch) ownerOf(t fsm.Target) string {
	if vm, known := m.view.VM(t.VM); known {
		return vm.Owner
	}
	return ""
}

// otherOwner refuses a VM whose owner differs from the one that the line names or, if it names none, from the owner of the VM that the
// line used to mean.
func (m *syncMatch) otherOwner(l syncLine, t fsm.Target, earlier string) *wire.Problem {
	owner, want := m.ownerOf(t), cmp.Or(l.owner, earlier)
	switch {
	case owner == "" || want == "" || owner == want:
		return nil
	case l.owner == "":
		return api.ProblemAt(wire.CodeConflict, api.At("body", l.text), "%q has meant a VM of account %q, which is gone, and would now mean VM %s of "+
			"account %q; if that is right, lift the old block first", api.Echo(l.text), want, t.VM, owner)
	}
	return api.ProblemAt(wire.CodeConflict, api.At("body", l.text), "VM %s belongs to account %q, not to %q", t.VM, owner, api.Echo(want))
}

// doubt notes what a refused line may mean: its meanings, and whatever has one of its words as id or name.
func (m *syncMatch) doubt(line string, meanings []fsm.Target) {
	for _, t := range meanings {
		m.doubtTargets[t] = true
	}
	line = strings.ToLower(line[:min(len(line), fsm.MaxNameBytes)])
	m.doubtWords[line] = true
	for word := range strings.FieldsFuncSeq(line, func(r rune) bool { return unicode.IsSpace(r) || strings.ContainsRune(`,;|"'=()[]`, r) }) {
		m.doubtWords[word] = true
	}
}

// doubted reports whether a refused line may mean a target.
func (m *syncMatch) doubted(t fsm.Target) bool {
	if m.respelled.MayStandFor(t.Account) {
		return true
	}
	names := []string{cmp.Or(t.VM, t.Account, t.String())}
	if vm, known := m.view.VM(t.VM); known {
		names = append(names, vm.Name)
	}
	return m.doubtTargets[t] || slices.ContainsFunc(names, func(name string) bool { return m.doubtWords[strings.ToLower(name)] })
}

// broken reports whether so little of a list is understood that it must be the wrong file or the wrong column. lifts says whether the
// list would lift blocks: then it must have more known accounts than new ones, and at least one line must be understood.
func (m *syncMatch) broken(lines int, lifts bool) bool {
	if lifts {
		return m.strange+m.newAccounts > m.understood || lines > 0 && m.understood == 0
	}
	return m.strange > m.understood+m.newAccounts
}
