package netdump

import (
	"errors"
	"io"
	"testing"

	"github.com/mdlayher/netlink"
	"github.com/mdlayher/netlink/nltest"
	rtnetlink "github.com/vishvananda/netlink"
)

func TestWhole(t *testing.T) {
	other := errors.New("no such device")
	for name, c := range map[string]struct {
		errs  []error
		calls int
		want  error
	}{
		"whole":              {[]error{nil}, 1, nil},
		"interrupted":        {[]error{rtnetlink.ErrDumpInterrupted, rtnetlink.ErrDumpInterrupted, nil}, 3, nil},
		"always interrupted": {[]error{rtnetlink.ErrDumpInterrupted}, Attempts, rtnetlink.ErrDumpInterrupted},
		"another error":      {[]error{other}, 1, other},
	} {
		calls := 0
		n, err := Whole(func() (int, error) {
			calls++
			return calls, c.errs[min(calls, len(c.errs))-1]
		})
		if n != c.calls || calls != c.calls || !errors.Is(err, c.want) {
			t.Errorf("%s: %d calls, result %d, %v", name, calls, n, err)
		}
	}
}

func TestExecute(t *testing.T) {
	calls := 0
	c := nltest.Dial(func(requests []netlink.Message) ([]netlink.Message, error) {
		if len(requests) == 0 {
			return nil, io.EOF
		}
		calls++
		h := requests[0].Header
		if h.Flags = 0; calls < 3 {
			h.Flags = netlink.DumpInterrupted
		}
		return []netlink.Message{{Header: h, Data: []byte{byte(calls), 0, 0, 0}}}, nil
	})
	answer, err := Execute(c, netlink.Message{Header: netlink.Header{Flags: netlink.Request | netlink.Dump}})
	if err != nil || calls != 3 || len(answer) != 1 || answer[0].Data[0] != 3 {
		t.Errorf("%d calls, %v, %v", calls, answer, err)
	}
}
