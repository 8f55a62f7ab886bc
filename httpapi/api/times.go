package api

import (
	"bytes"
	"io"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"github.com/palisade/palisade/httpapi/wire"
)

// TimeFields are the names of all fields of the API that are times. encoding/json leaves out zeros at the end of a time, so that 10:00:01Z
// comes after 10:00:01.5Z when programs and databases compare them as text. Answers therefore always have nine decimals.
type TimeFields map[string]bool

func timeFieldsOf(schemas huma.Registry) TimeFields {
	names := TimeFields{}
	for _, schema := range schemas.Map() {
		for name, field := range schema.Properties {
			if field.Format == "date-time" {
				names[name] = true
			}
		}
	}
	return names
}

// Fill returns a JSON document with nine decimals in each time. Texts that only look like a time stay as they are.
func (f TimeFields) Fill(doc []byte) []byte {
	const whole, full = len("2006-01-02T15:04:05"), len("2006-01-02T15:04:05.000000000")
	var out []byte
	done := 0
	for at := 0; ; {
		i := bytes.Index(doc[at:], []byte(`Z"`))
		if i < 0 {
			break
		}
		end := at + i // of the time, without its Z
		at = end + len(`Z"`)
		begin := bytes.LastIndexByte(doc[max(0, end-full-1):end], '"') + max(0, end-full-1) + 1
		size := end - begin
		if size < whole || size >= full || !bytes.HasSuffix(doc[:begin], []byte(`":"`)) {
			continue
		}
		name := doc[:begin-len(`":"`)]
		if name = name[bytes.LastIndexByte(name, '"')+1:]; !f[string(name)] {
			continue
		}
		if _, err := time.Parse(time.RFC3339Nano, string(doc[begin:end+1])); err != nil {
			continue
		}
		out = append(out, doc[done:end]...)
		if size == whole {
			out = append(out, '.')
			size++
		}
		out = append(out, "000000000"[:full-size]...)
		done = end
	}
	if out == nil {
		return doc
	}
	return append(out, doc[done:]...)
}

// Filled writes JSON documents to its Writer, with nine decimals in each time. Each call of Write must get a whole document.
type Filled struct {
	io.Writer

	Times TimeFields
}

func (f Filled) Write(doc []byte) (int, error) {
	_, err := f.Writer.Write(f.Times.Fill(doc))
	return len(doc), err
}

// LatestTime returns the first time that requests may no longer name.
func LatestTime() time.Time { return time.Date(2100, 1, 1, 0, 0, 0, 0, time.UTC) }

// CheckTime refuses a time that the state can't hold.
func CheckTime(location string, t time.Time) *wire.Problem {
	if !t.IsZero() && (t.Year() < 1970 || t.After(LatestTime())) {
		return RefuseField(location, t.Format(time.RFC3339), "want a time from 1970 to 2099")
	}
	return nil
}
