// Package configtype has types for values that people write, in the config file and elsewhere.
package configtype

import (
	"fmt"
	"math"
	"regexp"
	"strconv"
	"strings"
	"time"
)

// Duration is written with days, or as in Go: "90d", "2160h", "5s", "0".
type Duration struct{ time.Duration }

// UnmarshalText implements encoding.TextUnmarshaler.
func (d *Duration) UnmarshalText(text []byte) (err error) {
	if d.Duration, err = time.ParseDuration(string(text)); err != nil { // also takes 0, which switches some things off
		d.Duration, err = ParseDuration(string(text))
	}
	return err
}

// MarshalText implements encoding.TextMarshaler.
func (d Duration) MarshalText() ([]byte, error) { return []byte(d.String()), nil }

var days = regexp.MustCompile(`^([0-9]{1,6})([dy])`)

// ParseDuration reads a positive duration in the syntax of Go with days in front: "90s", "72h", "7d", "1d12h". Units may be capital
// letters, except M, because people may mean months or minutes by it.
func ParseDuration(s string) (time.Duration, error) {
	if strings.Contains(s, "M") && strings.Trim(s, "0123456789.yYdDhHmMsS") == "" {
		return 0, fmt.Errorf(`%q may mean minutes or months: want for example "30d" for a month, or "1m" for a minute`, s)
	}
	bad := fmt.Errorf(`%q is not a duration: want for example "10m", "72h" or "7d"`, s)
	var whole time.Duration
	rest := strings.ToLower(s)
	if m := days.FindStringSubmatch(rest); m != nil {
		n, err := strconv.ParseInt(m[1], 10, 64)
		if m[2] == "y" {
			n *= 365
		}
		if err != nil || n > math.MaxInt64/int64(24*time.Hour) {
			return 0, bad
		}
		whole, rest = time.Duration(n)*24*time.Hour, rest[len(m[0]):]
	}
	var part time.Duration
	if rest != "" || whole == 0 {
		var err error
		if part, err = time.ParseDuration(rest); err != nil || part < 0 || strings.ContainsAny(rest, "+-") {
			return 0, bad
		}
	}
	d := whole + part
	if d <= 0 { // also an overflow
		return 0, bad
	}
	return d, nil
}
