// Package netdump reads complete lists from the kernel.
package netdump

import (
	"errors"
	"slices"

	"github.com/mdlayher/netlink"
	rtnetlink "github.com/vishvananda/netlink"
)

// Attempts is the largest number of requests for one list. A list is requested again if entries changed while the kernel was making it.
const Attempts = 5

// Whole calls list, and repeats the call if entries changed while the kernel was making the list, because then others may be missing in it.
// After Attempts calls, it returns the last result, with ErrDumpInterrupted.
func Whole[T any](list func() (T, error)) (all T, err error) {
	for range Attempts {
		if all, err = list(); !errors.Is(err, rtnetlink.ErrDumpInterrupted) {
			break
		}
	}
	return all, err
}

// Execute sends a request for a list, and repeats it for the same reason as Whole. After Attempts requests, it returns the last answer, in
// which messages have the flag DumpInterrupted.
func Execute(c *netlink.Conn, request netlink.Message) (answer []netlink.Message, err error) {
	for range Attempts {
		answer, err = c.Execute(request)
		if err != nil || !slices.ContainsFunc(answer, func(m netlink.Message) bool { return m.Header.Flags&netlink.DumpInterrupted != 0 }) {
			break
		}
	}
	return answer, err
}
