// Package conntrack lists, adds and removes entries of the kernel's connection tracking, in the kernel's own encoding.
package conntrack

import (
	"context"
	"encoding/binary"
	"errors"
	"net/netip"
	"slices"

	"github.com/mdlayher/netlink"
	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/enforce/nft/internal/nfnetlink"
	"github.com/palisade/palisade/enforce/nft/internal/ruleset"
)

// Constants of the kernel's netlink interface to conntrack that package nl lacks. The comments have their names in the kernel's headers.
const (
	attrCtAdjust      = 15 // CTA_SEQ_ADJ_ORIG
	attrCtAdjustReply = 16 // CTA_SEQ_ADJ_REPLY
	attrCtSynProxy    = 24 // CTA_SYNPROXY
	attrCtFilter      = 25 // CTA_FILTER
	attrCtStatusMask  = 26 // CTA_STATUS_MASK

	attrCtFilterOrig = 1      // CTA_FILTER_ORIG_FLAGS
	ctFilterSource   = 1 << 0 // CTA_FILTER_F_CTA_IP_SRC
	ctFilterDest     = 1 << 1 // CTA_FILTER_F_CTA_IP_DST

	ctSequenceAdjusted = 1 << 6      // IPS_SEQ_ADJUST
	ctTranslated       = 1<<4 | 1<<5 // IPS_NAT_MASK

	tcpBeLiberal = 1 << 3 // IP_CT_TCP_FLAG_BE_LIBERAL
)

// Client sends requests to conntrack. It is not safe for concurrent use.
type Client struct {
	Connect func() (*ruleset.Conn, error) // returns the connection, which the caller closes after an error
	Proxied bool                          // list only connections that the SYN proxy has accepted
}

// List returns the entries of connections from and to these prefixes, except those with NAT.
func (k Client) List(ctx context.Context, of []netip.Prefix) (all [][]byte, err error) {
	w, err := k.Connect()
	seen := map[string]bool{}
	for _, q := range k.queries(of) {
		if err != nil {
			break
		}
		err = w.DumpOf(ctx, unix.NFNL_SUBSYS_CTNETLINK, nl.IPCTNL_MSG_CT_GET, q.family, q.attrs, func(b []byte) {
			if id := string(Identity(b)); k.wants(b, of) && !seen[id] {
				seen[id], all = true, append(all, slices.Clone(b))
			}
		})
	}
	return all, err
}

// ctQuery asks the kernel for entries.
type ctQuery struct {
	family nfnetlink.Family
	attrs  []byte
}

// fewAddresses is the largest number of addresses for which the kernel is asked one by one. Such a request takes a fifteenth of the time of
// a list of all entries (45 and 700 ms for 100,000), and each address needs two.
const fewAddresses = 4

// queries returns requests to which the kernel answers with at least the entries of these prefixes. Before Linux 5.8 it answers each with
// all entries.
func (k Client) queries(of []netip.Prefix) (list []ctQuery) {
	if k.Proxied { // few other connections have translated sequence numbers
		return []ctQuery{{unix.AF_UNSPEC, nfnetlink.AppendUint32(nfnetlink.AppendUint32(nil, nl.CTA_STATUS, ctSequenceAdjusted),
			attrCtStatusMask, ctSequenceAdjusted)}}
	}
	if len(of) > fewAddresses || slices.ContainsFunc(of, func(p netip.Prefix) bool { return !p.IsSingleIP() }) {
		return []ctQuery{{family: unix.AF_UNSPEC}}
	}
	for _, p := range of {
		f, source := nfnetlink.Family(unix.AF_INET), uint16(nl.CTA_IP_V4_SRC)
		if p.Addr().Is6() {
			f, source = unix.AF_INET6, nl.CTA_IP_V6_SRC
		}
		for i, flag := range []uint32{ctFilterSource, ctFilterDest} { // the destination's attribute has the next number
			b, filter := nfnetlink.OpenNest(nil, attrCtFilter)
			b = nfnetlink.CloseNest(nfnetlink.AppendAttr(b, attrCtFilterOrig, binary.NativeEndian.AppendUint32(nil, flag)), filter)
			b, tuple := nfnetlink.OpenNest(b, nl.CTA_TUPLE_ORIG)
			b, ip := nfnetlink.OpenNest(b, nl.CTA_TUPLE_IP)
			list = append(list, ctQuery{f, nfnetlink.CloseNest(nfnetlink.CloseNest(nfnetlink.AppendAttr(b, source+uint16(i), p.Addr().AsSlice()),
				ip), tuple)})
		}
	}
	return list
}

func (k Client) wants(entry []byte, of []netip.Prefix) bool {
	from, to := ends(entry)
	if k.Proxied {
		from = to // only the server's address counts: the SYN proxy translates on the server's node, not on the client's
	}
	if !slices.ContainsFunc(of, func(p netip.Prefix) bool { return p.Contains(from) || p.Contains(to) }) {
		return false
	}
	status, _ := nfnetlink.FindAttr(entry, nl.CTA_STATUS)
	_, proxied := nfnetlink.FindAttr(entry, attrCtSynProxy)
	return nfnetlink.AttrUint32(status)&ctTranslated == 0 && (proxied || !k.Proxied)
}

// ends returns the addresses of the client and of the server in an entry. They are not valid if it can't be read.
func ends(entry []byte) (from, to netip.Addr) {
	tuple, _ := nfnetlink.FindAttr(entry, nl.CTA_TUPLE_ORIG)
	ip, _ := nfnetlink.FindAttr(tuple, nl.CTA_TUPLE_IP)
	for typ, v := range nfnetlink.Attrs(ip) {
		a, _ := netip.AddrFromSlice(v)
		if typ == nl.CTA_IP_V4_SRC || typ == nl.CTA_IP_V6_SRC {
			from = a
		} else {
			to = a
		}
	}
	return from, to
}

// Add adds an entry. Unless replace is set, an existing one stays if it has the offsets of sequence numbers that are needed.
func (k Client) Add(ctx context.Context, entry []byte, replace bool) error {
	if !replace {
		have, found, err := k.get(ctx, entry)
		_, adjusted := nfnetlink.FindAttr(have, attrCtAdjust)
		_, adjusts := nfnetlink.FindAttr(entry, attrCtAdjust)
		if err != nil {
			return err
		}
		if found && (adjusted || !adjusts) {
			return k.loosen(ctx, entry, have)
		}
	}
	if err := k.Remove(ctx, entry); err != nil {
		return err
	}
	var content []byte
	for typ, v := range nfnetlink.Attrs(entry) {
		switch typ {
		case nl.CTA_TUPLE_ORIG, nl.CTA_TUPLE_REPLY, nl.CTA_PROTOINFO, attrCtAdjust, attrCtAdjustReply, attrCtSynProxy:
			content = nfnetlink.AppendAttr(content, typ|unix.NLA_F_NESTED, v)
		case nl.CTA_STATUS, nl.CTA_TIMEOUT, nl.CTA_MARK, nl.CTA_ZONE:
			content = nfnetlink.AppendAttr(content, typ, v)
		}
	}
	acceptAnySequence(content)
	_, err := k.ask(ctx, nl.IPCTNL_MSG_CT_NEW, netlink.Create|netlink.Excl|netlink.Acknowledge, entry, content)
	return err
}

// acceptAnySequence makes the kernel accept every sequence number of a TCP connection. Conntrack does not report the numbers that it has
// seen. So for a new entry it would guess them from the first packet, and treat packets that don't fit as invalid: the connection would
// hang.
func acceptAnySequence(content []byte) {
	info, _ := nfnetlink.FindAttr(content, nl.CTA_PROTOINFO)
	tcp, _ := nfnetlink.FindAttr(info, nl.CTA_PROTOINFO_TCP)
	for typ, v := range nfnetlink.Attrs(tcp) {
		if (typ == nl.CTA_PROTOINFO_TCP_FLAGS_ORIGINAL || typ == nl.CTA_PROTOINFO_TCP_FLAGS_REPLY) && len(v) == 2 {
			v[0], v[1] = v[0]|tcpBeLiberal, 0xff // the second byte is the mask of the flags to set, which the kernel lists as 0
		}
	}
}

// loosen makes the kernel accept every sequence number of a TCP connection that it already tracks. The kernel's own entry (have) may be
// from an earlier stay of the VM. Then its numbers are out of date, and the kernel would treat all packets as invalid.
func (k Client) loosen(ctx context.Context, entry, have []byte) error {
	info, _ := nfnetlink.FindAttr(have, nl.CTA_PROTOINFO)
	tcp, isTCP := nfnetlink.FindAttr(info, nl.CTA_PROTOINFO_TCP)
	if flags, _ := nfnetlink.FindAttr(tcp, nl.CTA_PROTOINFO_TCP_FLAGS_ORIGINAL); !isTCP || len(flags) > 0 && flags[0]&tcpBeLiberal != 0 {
		return nil
	}
	content, outer := nfnetlink.OpenNest(Identity(entry), nl.CTA_PROTOINFO)
	content, inner := nfnetlink.OpenNest(content, nl.CTA_PROTOINFO_TCP)
	for _, direction := range []uint16{nl.CTA_PROTOINFO_TCP_FLAGS_ORIGINAL, nl.CTA_PROTOINFO_TCP_FLAGS_REPLY} {
		content = nfnetlink.AppendAttr(content, direction, []byte{tcpBeLiberal, tcpBeLiberal}) // the flag, and the mask of the flags to set
	}
	_, err := k.ask(ctx, nl.IPCTNL_MSG_CT_NEW, netlink.Acknowledge, entry, nfnetlink.CloseNest(nfnetlink.CloseNest(content, inner), outer))
	if errors.Is(err, unix.ENOENT) { // the connection has just ended
		return nil
	}
	return err
}

// get returns what the kernel has for the addresses, ports and zone of an entry.
func (k Client) get(ctx context.Context, entry []byte) (have []byte, found bool, err error) {
	have, err = k.ask(ctx, nl.IPCTNL_MSG_CT_GET, 0, entry, Identity(entry))
	if errors.Is(err, unix.ENOENT) {
		return nil, false, nil
	}
	return have, err == nil, err
}

// Remove deletes an entry. It is not an error if the entry is missing.
func (k Client) Remove(ctx context.Context, entry []byte) error {
	_, err := k.ask(ctx, nl.IPCTNL_MSG_CT_DELETE, netlink.Acknowledge, entry, Identity(entry))
	if errors.Is(err, unix.ENOENT) {
		return nil
	}
	return err
}

// Identity returns the attributes by which the kernel finds an entry.
func Identity(entry []byte) []byte {
	tuple, _ := nfnetlink.FindAttr(entry, nl.CTA_TUPLE_ORIG)
	b := nfnetlink.AppendAttr(nil, nl.CTA_TUPLE_ORIG|unix.NLA_F_NESTED, tuple)
	if zone, ok := nfnetlink.FindAttr(entry, nl.CTA_ZONE); ok {
		b = nfnetlink.AppendAttr(b, nl.CTA_ZONE, zone)
	}
	return b
}

// ask sends a request about an entry, and returns the kernel's answer, which the next exchange overwrites.
func (k Client) ask(ctx context.Context, typ uint16, flags netlink.HeaderFlags, entry, content []byte) (answer []byte, err error) {
	w, err := k.Connect()
	if err != nil {
		return nil, err
	}
	if err := w.Deadline(ctx); err != nil {
		return nil, err
	}
	f := nfnetlink.Family(unix.AF_INET)
	if _, to := ends(entry); to.Is6() {
		f = unix.AF_INET6
	}
	m := nfnetlink.Message(unix.NFNL_SUBSYS_CTNETLINK, typ, flags, f, content)
	m.Header.Length = uint32(unix.NLMSG_HDRLEN + len(m.Data))
	request, err := m.MarshalBinary()
	if err != nil {
		return nil, err
	}
	if err := w.Send(request); err != nil {
		return nil, err
	}
	err = w.Answers("conntrack", func(h netlink.Header, data []byte) (done bool, err error) {
		if h.Type == netlink.Error {
			return true, nfnetlink.ErrorIn(data)
		}
		answer = data
		return true, nil
	})
	return answer, err
}
