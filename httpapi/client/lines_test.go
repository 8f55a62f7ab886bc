package client

import (
	"slices"
	"testing"
)

func TestDecodeLines(t *testing.T) {
	for text, c := range map[string]struct {
		want  []int
		fails bool
	}{
		"":                     {},
		"1\r\n\n2\n3\n4\n5":    {want: []int{1, 2, 3, 4, 5}},
		"1\n2\n3\n<html>\n5\n": {want: []int{1, 2, 3}, fails: true},
		"1\n{\n3\n4\n{\n":      {want: []int{1}, fails: true},
	} {
		if got, err := decodeLines[int]([]byte(text)); !slices.Equal(got, c.want) || (err != nil) != c.fails {
			t.Errorf("%q: %v, %v; want %+v", text, got, err, c)
		}
	}
}
