package when

import "time"

// FutureFlag is a command line flag for a planned time, in the local zone.
type FutureFlag struct{ time.Time }

// UnmarshalText implements encoding.TextUnmarshaler.
func (f *FutureFlag) UnmarshalText(text []byte) error {
	r, err := Parse(string(text), time.Now(), Future)
	f.Time = r.Time
	return err
}

// ThroughFlag is a command line flag for the end of an exemption, in the local zone: "friday" includes Friday.
type ThroughFlag struct{ time.Time }

// UnmarshalText implements encoding.TextUnmarshaler.
func (f *ThroughFlag) UnmarshalText(text []byte) error {
	r, err := Parse(string(text), time.Now(), Through)
	f.Time = r.Time
	return err
}

// PastFlag is a command line flag for a time that has passed, in the local zone: "2h" is two hours ago.
type PastFlag struct {
	time.Time
	Precision time.Duration // see Result
}

// UnmarshalText implements encoding.TextUnmarshaler.
func (f *PastFlag) UnmarshalText(text []byte) error {
	r, err := Parse(string(text), time.Now(), Past)
	f.Time, f.Precision = r.Time, r.Precision
	return err
}
