package probe

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"os/exec"
	"sync"
)

// Station is a process in one namespace that sends and receives the packets of many flows. Tests with many flows use it because a process
// for each flow would be too expensive. Its methods are safe for concurrent use.
type Station struct {
	cmd *exec.Cmd
	in  io.WriteCloser
	out *json.Decoder
	mu  sync.Mutex
}

// Stream is one flow of numbered packets from an address of the station to any address.
type Stream struct {
	ID   uint64         `json:"id"` // unique among all stations that can receive each other's packets
	From netip.Addr     `json:"from"`
	To   netip.AddrPort `json:"to"`
	Rate int            `json:"rate"` // packets a second
	// OwnPort makes the station send the stream from a port of its own, so that the kernel tracks it as a separate connection. The station
	// also receives answers there. Otherwise the packets come from the port at which the station listens.
	OwnPort bool `json:"own_port,omitempty"`
	// Record is the size of the numbered records, in bytes, that the station writes to a TCP connection to an echo service, instead of
	// packets. It is at least RecordHeader.
	Record int `json:"record,omitempty"`
	// Accept makes the station wait for a connection from the echo service, at the address From and the port of To.
	Accept bool `json:"accept,omitempty"`
}

// RecordHeader is the size of a record's number and time of sending, in bytes.
const RecordHeader = 16

// Heard is one received packet.
type Heard struct {
	Stream, Seq uint64
	Sent        int64 // by the sender's clock, nanoseconds since the epoch
	At          int64 // receive time in nanoseconds since the epoch, by the kernel for UDP and by the station for TCP
}

// Tally is the work of a station: everything that it sent, and what it received since the last tally.
type Tally struct {
	Sent   map[uint64]uint64 `json:"sent,omitempty"`   // by stream: packets 0 … Sent-1
	Failed map[uint64]uint64 `json:"failed,omitempty"` // by stream: how many of them the sender's own kernel refused
	Broken map[uint64]string `json:"broken,omitempty"` // by stream: why its TCP connection ended
	Heard  []Heard           `json:"heard,omitempty"`
	// Frames were seen since the last tally, by a station that watches the wire.
	Frames []Frame `json:"frames,omitempty"`
}

// StationOrder is an order to a station, written as one JSON object in a line. The answer is a Tally.
type StationOrder struct {
	Hear []netip.AddrPort `json:"hear,omitempty"` // also listen here; one port for each address
	Send []Stream         `json:"send,omitempty"` // start these streams
	End  []uint64         `json:"end,omitempty"`  // end these streams
	Stop bool             `json:"stop,omitempty"` // end all streams
}

// MarshalJSON writes the four numbers as an array, because there are many of them.
func (h Heard) MarshalJSON() ([]byte, error) {
	return json.Marshal([4]int64{int64(h.Stream), int64(h.Seq), h.Sent, h.At})
}

// UnmarshalJSON reads what MarshalJSON writes.
func (h *Heard) UnmarshalJSON(b []byte) error {
	var n [4]int64
	err := json.Unmarshal(b, &n)
	*h = Heard{uint64(n[0]), uint64(n[1]), n[2], n[3]}
	return err
}

// NewStation starts a station and returns once it is ready to receive packets. cmd runs the probe binary in the station's namespace, with
// the arguments that StationArgs or WireArgs returns.
func NewStation(cmd *exec.Cmd) (*Station, error) {
	in, err := cmd.StdinPipe()
	if err != nil {
		return nil, err
	}
	out, err := cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	s := &Station{cmd: cmd, in: in, out: json.NewDecoder(bufio.NewReaderSize(out, 1<<20))}
	var ready Tally
	if err := s.out.Decode(&ready); err != nil {
		return nil, errors.Join(fmt.Errorf("%v did not start: %w", cmd.Args, err), s.Close())
	}
	return s, nil
}

// StationArgs returns the arguments of the probe binary for a station that receives packets at these addresses.
func StationArgs(port uint16, addrs ...netip.Addr) []string {
	args := []string{"station"}
	for _, a := range addrs {
		args = append(args, netip.AddrPortFrom(a, port).String())
	}
	return args
}

// Order gives an order to the station, and returns what the station has done since the last one. An empty order only returns that.
func (s *Station) Order(o StationOrder) (Tally, error) {
	var t Tally
	err := s.ask(o, &t)
	return t, err
}

func (s *Station) ask(o StationOrder, answer any) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := json.NewEncoder(s.in).Encode(o); err != nil {
		return err
	}
	return s.out.Decode(answer)
}

// Close ends the station.
func (s *Station) Close() error {
	return errors.Join(s.in.Close(), s.cmd.Wait())
}

// Frame is one frame from or to a watched hardware address, seen at one interface of a namespace.
type Frame struct {
	Address int  // index of the watched address
	From    bool // the address is the source, not the destination
	Passed  bool // the frame has passed the rules of a node: it left the node, or reached its own stack
	Tap     bool // seen at a guest's own interface (vnet...)
	// Stream and Seq are the numbers in a packet to a guest's echo service, or in its echo. For other frames, Stream is 0.
	Stream, Seq uint64
	At          int64 // the kernel's time, in nanoseconds since the epoch
}

// WireArgs returns the arguments of the probe binary for a station that only watches the frames of these hardware addresses, on every
// interface of its namespace. That is the namespace of a node, or, with outside, of the bridge that connects the nodes.
func WireArgs(outside bool, macs ...string) []string {
	where := "node"
	if outside {
		where = "outside"
	}
	return append([]string{"wire", where}, macs...)
}

// MarshalJSON writes the fields as an array of numbers: there are many frames.
func (f Frame) MarshalJSON() ([]byte, error) {
	bits := 0
	for i, set := range []bool{f.From, f.Passed, f.Tap} {
		if set {
			bits |= 1 << i
		}
	}
	return json.Marshal([5]int64{int64(f.Address), int64(bits), int64(f.Stream), int64(f.Seq), f.At})
}

// UnmarshalJSON reads what MarshalJSON writes.
func (f *Frame) UnmarshalJSON(b []byte) error {
	var n [5]int64
	err := json.Unmarshal(b, &n)
	*f = Frame{int(n[0]), n[1]&1 != 0, n[1]&2 != 0, n[1]&4 != 0, uint64(n[2]), uint64(n[3]), n[4]}
	return err
}
