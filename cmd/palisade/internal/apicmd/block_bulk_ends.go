package apicmd

import (
	"errors"
	"fmt"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/palisade/palisade/cmd/palisade/internal/cli"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/util/console"
	"github.com/palisade/palisade/internal/util/text/table"
	"github.com/palisade/palisade/internal/util/when"
)

// blockEnd is the end that a line of a file gives a block. If neither duration nor at is set, the block has no end.
type blockEnd struct {
	line     int
	duration string
	at       time.Time
	left     time.Duration // until the end, to compare durations with times
}

const endFlags = "--for or --until for all blocks, or --no-end"

// readEnds returns the end for each prefix, or nil if the file does not decide the ends. It adds lines whose end can't be read to
// file.invalid. A file that may have ends which are not understood is refused, because its blocks would last for ever.
func (c *AddressBlocks) readEnds(t console.Terminal, file *addressFile, content string) (map[string]blockEnd, error) {
	switch {
	case c.For != "" || !c.Until.IsZero() || c.NoEnd:
		return nil, nil
	case file.structured && c.EndColumn != "":
		return nil, errors.New("--end-column needs a table; give " + endFlags)
	case file.structured:
		if field := endField(content); field != "" {
			return nil, fmt.Errorf("the file has %.80s, which may say when a block ends; give %s", cli.Cell(field), endFlags)
		}
		return nil, nil
	}
	rows := file.table(content)
	column, err := rows.endColumn(c.EndColumn)
	if err != nil {
		return nil, err
	}
	if column < 0 {
		if ignored := rows.otherColumns(); len(ignored) > 0 && !t.JSON() {
			t.Note("note: the blocks have no end; ignored: %s\n", cli.Cell(rows.Describe(ignored)))
		}
		return nil, nil
	}
	// The header names the column with the ends, so it must not be reported as a skipped line.
	file.titles = slices.DeleteFunc(file.titles, func(title fileLine) bool { return title.line == rows.headerLine })
	if !t.JSON() {
		t.Note("note: the blocks end as %s says\n", cli.Cell(rows.Describe([]int{column})))
	}
	ends, now := map[string]blockEnd{}, time.Now()
	for _, e := range slices.Concat(file.entries, file.repeats) {
		end, err := parseEnd(rows.byLine[e.line], column, now)
		if err != nil {
			file.invalid = append(file.invalid, fileLine{e.line, err.Error()})
			continue
		}
		end.line = e.line
		if other, repeated := ends[e.text]; !repeated || end.left > other.left {
			ends[e.text] = end
		}
	}
	file.invalid = slices.Compact(file.invalid) // a range is several entries on one line
	return ends, nil
}

// endColumn returns the column with the ends, or -1 if there is none. chosen is the value of --end-column.
func (t addressTable) endColumn(chosen string) (int, error) {
	switch {
	case chosen != "" && t.Rows == nil:
		return 0, errors.New("--end-column needs a table; give " + endFlags)
	case chosen != "":
		return t.Index(chosen)
	}
	possible := slices.DeleteFunc(t.otherColumns(), func(i int) bool { return !t.mayHaveEnds(i) })
	switch {
	case len(possible) == 0:
		return -1, nil
	case len(possible) == 1 && t.certainlyHasEnds(possible[0]):
		return possible[0], nil
	}
	advice := "write the ends as durations with a unit (3600s, 7d) or as dates (2030-01-31) and give --end-column, or give"
	if i := slices.IndexFunc(possible, t.hasReadableEnd); i >= 0 {
		advice = fmt.Sprintf("give --end-column %d to use that column,", possible[i]+1)
	}
	return 0, fmt.Errorf("%s may say when the blocks end; %s %s", cli.Cell(t.Describe(possible)), advice, endFlags)
}

func (t addressTable) hasReadableEnd(column int) bool {
	return slices.ContainsFunc(t.Rows, func(row []string) bool {
		_, err := parseEnd(row, column, time.Now())
		return err == nil && !isEndless(row[column])
	})
}

func (t addressTable) mayHaveEnds(column int) bool {
	name := nameWords(cellAt(t.Names, column))
	anyCell := func(test func(string) bool) bool {
		return slices.ContainsFunc(t.Rows, func(row []string) bool { return test(cellAt(row, column)) })
	}
	return suggestsEnd(name) && anyCell(canBeEnd) || !historyName.MatchString(name) && anyCell(resemblesEnd)
}

// certainlyHasEnds reports whether a column's name leaves no doubt. In a table of attacks, "duration" may be that of the attack.
func (t addressTable) certainlyHasEnds(column int) bool {
	name := nameWords(cellAt(t.Names, column))
	describesAttacks := attackName.MatchString(nameWords(strings.Join(t.Names, " ")))
	return certainEndName.MatchString(name) && (name != "duration" || !describesAttacks)
}

func suggestsEnd(name string) bool { return endName.MatchString(name) && !ageName.MatchString(name) }

// canBeEnd is false for values that give a block no end, whatever their column is called: "never", mail addresses and URLs.
func canBeEnd(value string) bool {
	isMailAddress := strings.Index(value, "@") > 0
	return !isEndless(value) && !isMailAddress && !strings.Contains(value, "://")
}

// parseEnd reads a duration, or a date with its year. Other times are refused: "01:00" may be a duration, and "friday" may have passed.
func parseEnd(row []string, column int, now time.Time) (blockEnd, error) {
	if column >= len(row) {
		return blockEnd{}, fmt.Errorf("column %d with the end is missing", column+1)
	}
	value := row[column]
	if isEndless(value) {
		return blockEnd{left: math.MaxInt64}, nil
	}
	r, err := when.Parse(value, now, when.Future)
	switch {
	case err == nil && r.Duration > 0:
		return blockEnd{duration: when.Canonical(strings.TrimPrefix(value, "+")), left: r.Duration}, nil
	case !dateWithYear.MatchString(value):
		return blockEnd{}, fmt.Errorf("%.80q is not a valid end: want a duration such as 3600s or 7d, a date with its year, or never", value)
	}
	return blockEnd{at: r.Time, left: r.Time.Sub(now)}, err
}

func isEndless(value string) bool {
	words := []string{"never", "forever", "permanent", "навсегда", "none", "false", "0", "-1", "-", "0000-00-00", "0000-00-00 00:00:00"}
	return table.IsNull(value) || slices.Contains(words, strings.ToLower(value))
}

// These patterns match the results of nameWords.
var (
	certainEndName = regexp.MustCompile(`^(duration|for|until|ends|ends at|expires|expires at|expiry)$`)
	endName        = regexp.MustCompile(`durat|expir|until|timeout|lifetime|deadline|unb(an|lock)|(ban|block) ?(time|len)|^(for|to)$|` +
		`(valid|date|ban|banned|block|blocked) ?(to|for|thru|through)\b|not after|time to live|` +
		`\b(ends?|end(date|time)|exp|ttl|till|period|term|lift|release|remaining|left|validity)\b|` +
		`\b(sec(ond)?s|min(ute)?s|hours|days|weeks|months)\b|` +
		`срок|длительн|продолжительн|оконч|истек|истеч|конец|разблок|(^| )(до|дней|дни|часов|минут|секунд)( |$)`)
	// historyName matches columns about the past. Their times can seem to be in the future if they are from another time zone.
	historyName = regexp.MustCompile(`seen\b|\b(created?|added|updated|reported|generated|timestamp|age|uptime)\b`)
	ageName     = regexp.MustCompile(`seen\b|\b(age|uptime)\b`)
	attackName  = regexp.MustCompile(`seen\b|\b(packets|bytes|[kmg]?[bp]ps)\b`)
)

var (
	camelHump    = regexp.MustCompile(`(\p{Ll})(\p{Lu})`)
	nonLetters   = regexp.MustCompile(`\PL+`)
	dateWithYear = regexp.MustCompile(`\b\d{4}[-/.]\d|[-/. ]2\d{3}\b`)
	numericDate  = regexp.MustCompile(`\b(\d{4}-\d\d-\d\d|\d\d?/\d\d?/\d{4})`)
	// endPhrase matches ends that Palisade can't read: "3 months", "P7D", "until friday", "ttl=3600".
	endPhrase = regexp.MustCompile(`(?i)^(\d+ ?(mo|months?|мес\pL*)|pt?\d+[ymwdhs][\dtmdhs]*|tomorrow|завтра)$|` +
		`^(until|till|expires?|до)[ :=]|^(ttl|timeout|duration|for|in)[ :=]+\d`)
)

// nameWords splits a name such as "expiresAt" or "EXPIRES_AT" into words in lower case.
func nameWords(name string) string {
	return strings.ToLower(strings.TrimSpace(nonLetters.ReplaceAllString(camelHump.ReplaceAllString(name, "$1 $2"), " ")))
}

// resemblesEnd reports whether a value may be a duration or a time in the future.
func resemblesEnd(value string) bool {
	now := time.Now()
	value, _, _ = strings.Cut(value, " #")
	if n, err := strconv.ParseInt(value, 10, 64); err == nil {
		isSoon := func(t time.Time) bool { return t.After(now) && t.Before(now.AddDate(2, 0, 0)) }
		return isSoon(time.Unix(n, 0)) || isSoon(time.UnixMilli(n))
	}
	if _, err := wire.ParseDuration(strings.TrimPrefix(value, "+")); err == nil || endPhrase.MatchString(value) {
		return true
	}
	if !dateWithYear.MatchString(value) {
		return false
	}
	if r, err := when.Parse(value, now, when.Future); err == nil {
		return r.Time.After(now)
	}
	return slices.ContainsFunc([]string{time.DateOnly, "1/2/2006", "2/1/2006"}, func(layout string) bool {
		day, err := time.Parse(layout, numericDate.FindString(value))
		return err == nil && day.After(now)
	})
}
