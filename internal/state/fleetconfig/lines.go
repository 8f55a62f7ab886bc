package fleetconfig

import (
	"fmt"
	"slices"
	"strings"

	"github.com/pelletier/go-toml/v2/unstable"
)

// lineIndex has the first line of each table, key and array element, by paths such as "policies.spam.steps[0].kind".
type lineIndex map[string]int

// find returns the line of a path, or of the nearest table around it; 0 if the file has neither. It does not fall back to the section,
// whose line is that of another entry.
func (x lineIndex) find(path string) int {
	if line := x[path]; line > 0 {
		return line
	}
	for end := strings.LastIndexAny(path, ".["); end > 0; end = strings.LastIndexAny(path, ".[") {
		path = path[:end]
		if line := x[path+explicit]; line > 0 {
			return line
		}
	}
	return 0
}

// explicit is appended to the paths that are more than the first part of a dotted key.
const explicit = "\x00"

type lineIndexer struct {
	index    lineIndex
	lineEnds []uint32       // offsets
	lengths  map[string]int // of the arrays of tables so far
}

// indexLines indexes a valid TOML document.
func indexLines(data []byte) lineIndex {
	x := lineIndexer{index: lineIndex{}, lengths: map[string]int{}}
	for offset, c := range data {
		if c == '\n' {
			x.lineEnds = append(x.lineEnds, uint32(offset))
		}
	}
	var parser unstable.Parser
	parser.Reset(data)
	table := ""
	for parser.NextExpression() {
		if e := parser.Expression(); e.Kind == unstable.KeyValue {
			x.addValue(x.addKey(table, e), e.Value())
		} else {
			table = x.addKey("", e)
		}
	}
	return x.index
}

// addKey adds the parts of a dotted key below a table, and returns the key's path.
func (x *lineIndexer) addKey(path string, n *unstable.Node) string {
	for parts := n.Key(); parts.Next(); {
		part := parts.Node()
		isSection := path == ""
		path = strings.TrimPrefix(path+"."+string(part.Data), ".")
		x.add(path, part)
		if n.Kind == unstable.ArrayTable && parts.IsLast() {
			x.lengths[path]++
		}
		if length := x.lengths[path]; length > 0 {
			path = fmt.Sprintf("%s[%d]", path, length-1)
			x.add(path, part)
		}
		if !isSection || parts.IsLast() {
			x.add(path+explicit, part)
		}
	}
	return path
}

func (x *lineIndexer) addValue(path string, n *unstable.Node) {
	for i, children := 0, n.Children(); children.Next(); i++ {
		child := children.Node()
		if n.Kind == unstable.InlineTable {
			x.addValue(x.addKey(path, child), child.Value())
			continue
		}
		element := fmt.Sprintf("%s[%d]", path, i)
		x.add(element, child)
		x.add(element+explicit, child)
		x.addValue(element, child)
	}
}

func (x *lineIndexer) add(path string, n *unstable.Node) {
	if x.index[path] == 0 && n.Raw.Length > 0 {
		before, _ := slices.BinarySearch(x.lineEnds, n.Raw.Offset)
		x.index[path] = before + 1
	}
}
