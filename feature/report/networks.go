package report

import (
	"slices"

	"github.com/palisade/palisade/feature/report/internal/parse"
	"github.com/palisade/palisade/feature/report/internal/record"
	"github.com/palisade/palisade/internal/util/text"
)

// A hypervisor need not know its VMs' addresses. So only the hoster's list of networks shows that an address is somebody else's.

// whyNoNetworks stays true after the networks are set, because the report goes on waiting: the first network need not be the only one.
const whyNoNetworks = `no network was set as "ours" when the report came`

// notOurs returns the result for an address that no VM had.
func (r *registry) notOurs(why string) (result, reason string) {
	if r.addresses().hasNetworks {
		return record.NotOurs, why
	}
	return record.Unclear, why + ", but " + whyNoNetworks
}

// unknownOffenders returns the offenders and sites of a report that are not known to be ours.
func (r *registry) unknownOffenders(read *parse.Report) []parse.Mention {
	named := slices.DeleteFunc(slices.Clone(read.Mentions), func(m parse.Mention) bool { return !m.InField })
	return slices.DeleteFunc(append(named, read.Sites...), func(m parse.Mention) bool { return r.everOurs(m.Address) })
}

// whyUnknownOffenders keeps the known addresses in a report from hiding others that may be ours, too.
func (r *registry) whyUnknownOffenders(read *parse.Report) string {
	if r.addresses().hasNetworks {
		return ""
	}
	unknown := slices.DeleteFunc(r.unknownOffenders(read), func(m parse.Mention) bool { return m.Exposed })
	if len(unknown) == 0 {
		return ""
	}
	return "no VM is known to have had " + listAddresses(unknown) + ", but " + whyNoNetworks
}

func listAddresses(mentions []parse.Mention) string {
	names := make([]string, len(mentions))
	for i := range mentions {
		names[i] = mentions[i].Address.String()
	}
	return text.FirstFew(names, 5, ", ")
}
