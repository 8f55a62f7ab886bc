package vmport

import (
	"bytes"
	"encoding/binary"
	"testing"
)

func FuzzSegments(f *testing.F) {
	large := append(make([]byte, 40), bytes.Repeat([]byte("abc"), 1001)...)
	large[0], large[9], large[32], large[33] = 0x45, 6, 5<<4, flagFIN
	binary.BigEndian.PutUint16(large[2:], uint16(len(large)))
	if parse(large) == nil {
		f.Fatal("a valid packet is refused")
	}
	f.Add(large)
	f.Add(large[:50])
	f.Fuzz(func(t *testing.T, b []byte) {
		p := parse(b)
		if p == nil {
			return
		}
		sequence := func(p packet) uint32 { return binary.BigEndian.Uint32(p[p.tcpAt()+4:]) }
		var data []byte
		all := p.segments(1280)
		for i, s := range all {
			ends := s[s.tcpAt()+13]&flagFIN != 0
			if len(parse(s)) != len(s) || len(s) > 1280 || checksum(0, s[:s.tcpAt()]) != 0 || sequence(s)-sequence(p) != uint32(len(data)) ||
				ends && i < len(all)-1 {
				t.Fatalf("segment %d is % x", i, s)
			}
			data = append(data, s[s.dataAt():]...)
		}
		if !bytes.Equal(data, p[p.dataAt():]) {
			t.Error("the segments have other data")
		}
	})
}
