package schema

import (
	"encoding/hex"
	"fmt"
	"testing"
)

type Size struct {
	Depth uint64 `pb:"4" audit:"depth"`
}

type Shape struct {
	Width  uint64 `pb:"2" audit:"width"`
	Height uint64 `pb:"3,since=5" audit:"height"`
	Size   `pb:"inline" audit:"inline"`
}

type box struct {
	ID    uint64 `pb:"1" audit:"id"`
	Shape `pb:"inline" audit:"inline"`
	Count uint64 `pb:"5" audit:"count"`
}

// order stores Height and Depth under other numbers, names and positions than box. Its ID takes the number that Height has in Shape.
type order struct {
	_     struct{} `for:"Height" pb:"1,since=7" audit:"tall"`
	ID    uint64   `pb:"3" audit:"id"`
	Shape `pb:"inline" audit:"inline"`
	Count uint64   `pb:"5" audit:"count"`
	_     struct{} `for:"Depth" pb:"6" audit:"depth"`
}

func TestEmbeddedFieldsStandAmongTheOthers(t *testing.T) {
	checkEncodings(t, box{ID: 9, Shape: Shape{Width: 10, Height: 11, Size: Size{Depth: 12}}, Count: 13},
		"0809"+"100a"+"180b"+"200c"+"280d", `{"id":9,"width":10,"height":11,"depth":12,"count":13}`, 5)
}

func TestABlankFieldGivesAnEmbeddedOneItsTagsAndPosition(t *testing.T) {
	checkEncodings(t, order{ID: 9, Shape: Shape{Width: 10, Height: 11, Size: Size{Depth: 12}}, Count: 13},
		"080b"+"100a"+"1809"+"280d"+"300c", `{"tall":11,"id":9,"width":10,"count":13,"depth":12}`, 7)
}

func checkEncodings[T comparable](t *testing.T, in T, wantBytes, wantJSON string, wantFormat uint32) {
	t.Helper()
	s := New()
	Add[box](s) // its tags must not leak into another struct with the same embedded one
	Add[T](s)
	b, err := s.Append(nil, &in)
	if err != nil || hex.EncodeToString(b) != wantBytes {
		t.Errorf("the bytes are %x, %v; want %s", b, err, wantBytes)
	}
	var out T
	if err := s.Read(b, &out, State); err != nil || out != in {
		t.Errorf("%+v became %+v, %v", in, out, err)
	}
	j := &JSON{B: []byte("[")}
	s.Object(j, "", &in)
	if got := string(j.B[1:]); got != wantJSON {
		t.Errorf("JSON is %s, want %s", got, wantJSON)
	}
	if got := s.Since(in); got != wantFormat {
		t.Errorf("the format is %d, want %d", got, wantFormat)
	}
}

func TestABlankFieldMustNameAnEmbeddedOne(t *testing.T) {
	type misspelt struct {
		Shape `pb:"inline" audit:"inline"`
		_     struct{} `for:"Weight" pb:"9"`
	}
	defer func() {
		if got, want := fmt.Sprint(recover()), "schema: schema.misspelt embeds no field Weight"; got != want {
			t.Errorf("Add panics with %q, want %q", got, want)
		}
	}()
	Add[misspelt](New())
}
