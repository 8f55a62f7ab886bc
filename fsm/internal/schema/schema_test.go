package schema

import (
	"bytes"
	"errors"
	"net/netip"
	"testing"

	"google.golang.org/protobuf/encoding/protowire"
)

type color string

type inner struct {
	Color color `pb:"1" audit:"color"`
	Added bool  `pb:"2,since=5" audit:"added"`
}

type thing interface{ isThing() }

type outer struct {
	Name   string         `pb:"1,required" audit:"name"`
	Inner  inner          `pb:"2" audit:"inner"`
	List   []inner        `pb:"3" audit:"list"`
	Prefix []netip.Prefix `pb:"4" audit:"prefixes"`
	Bits   uint64         `pb:"6/1" audit:"bits"`
	Things []thing        `pb:"7"`
}

func (outer) isThing() {}

func newTestSchema() *Schema {
	s := New()
	Words(s, "color", []color{"red", "blue"})
	Check(s, func(o *outer) error {
		if o.Bits == 13 {
			return errors.New("has 13 bits")
		}
		return nil
	})
	Cases[thing](s, map[Number]any{4: outer{}})
	return s
}

func TestWhatIsReadIsWhatWasWritten(t *testing.T) {
	s := newTestSchema()
	in := outer{
		Name: "a", Inner: inner{"red", true}, List: []inner{{}, {"blue", false}}, Bits: 7,
		Prefix: []netip.Prefix{netip.MustParsePrefix("10.0.0.0/8"), netip.MustParsePrefix("2001:db8::/32")},
		Things: []thing{outer{Name: "b"}},
	}
	b, err := s.Append(nil, &in)
	if err != nil {
		t.Fatal(err)
	}
	var out outer
	if err := s.Read(b, &out, State); err != nil {
		t.Fatal(err)
	}
	encoded, err := s.Append(nil, &out)
	if err != nil || !bytes.Equal(encoded, b) {
		t.Errorf("%+v became %+v, %v", in, out, err)
	}
	if cap(out.Prefix) != 2 {
		t.Errorf("a list of 2 has room for %d", cap(out.Prefix))
	}
	j := &JSON{B: []byte("{")}
	s.Object(j, "o", &out)
	const want = `{"o":{"name":"a","inner":{"color":"red","added":true},"list":[{},{"color":"blue"}],"prefixes":["10.0.0.0/8","2001:db8::/32"],"bits":7}`
	if string(j.B) != want {
		t.Errorf("JSON is\n%s, want\n%s", j.B, want)
	}
	if got := s.Since(outer{List: []inner{{}, {Added: true}}}); got != 5 {
		t.Errorf("the format of a struct in a list is %d, want 5", got)
	}
	if s.Since(in) != 5 || s.Since(outer{Name: "a"}) != 0 {
		t.Errorf("the formats are %d and %d, want 5 and 0", s.Since(in), s.Since(outer{Name: "a"}))
	}
}

func TestUnknownWordsAreNotWritten(t *testing.T) {
	_, err := newTestSchema().Append(nil, &outer{Name: "a", List: []inner{{}, {Color: "green"}}})
	var unknown *WordError
	if !errors.As(err, &unknown) || unknown.Field != "list[1].color" || err.Error() != `there is no color "green"; there are red, blue` {
		t.Errorf("got %v", err)
	}
}

// TestErrorsOfReading checks that the reader returns different errors for a damaged message, for one with a field that only a newer build
// knows, and for one that no build writes.
func TestErrorsOfReading(t *testing.T) {
	s := newTestSchema()
	message := func(n Number, content string) string {
		return string(protowire.AppendString(protowire.AppendTag(nil, n, protowire.BytesType), content))
	}
	name := message(1, "a")
	deep := ""
	for range 20 {
		deep = name + message(7, message(4, deep))
	}
	for problem, b := range map[string]string{
		"is not a valid protobuf message":      name + message(99, "x") + "\x0a\x05",
		"outer has a field that is not known":  message(99, "x"),
		`color "green" is not known here`:      name + message(2, message(1, "green")),
		"has no name":                          message(2, ""),
		"has 13 bits":                          name + message(6, "\x08\x0d"),
		"has a prefix of 2 bytes":              name + message(4, "\x0a\x08"),
		"thing has a field that is not known":  name + message(7, message(9, "")),
		"has an empty thing":                   name + message(7, ""),
		"has too many messages in one another": deep,
	} {
		err := s.Read([]byte(b), new(outer), State)
		if err == nil || !bytes.HasPrefix([]byte(err.Error()), []byte(problem)) {
			t.Errorf("%q gave %v, want %q", b, err, problem)
		}
	}
}

// TestListsInPiecesAreRead: if other fields are between the elements of a list, the list must not be copied for each element.
func TestListsInPiecesAreRead(t *testing.T) {
	const n = 200_000
	b := []byte("\x0a\x01a")
	for range n {
		b = append(b, 0x1a, 0, 0x12, 0) // an element, and another field
	}
	var out outer
	allocs := testing.AllocsPerRun(1, func() {
		out = outer{}
		if err := newTestSchema().Read(b, &out, Command); err != nil {
			t.Fatal(err)
		}
	})
	if len(out.List) != n || allocs > 1000 {
		t.Errorf("%d elements were read with %g allocations", len(out.List), allocs)
	}
}
