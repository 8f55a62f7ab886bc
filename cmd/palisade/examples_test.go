package main

import (
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/alecthomas/kong"
)

// Kong takes a flag with a default for given, even if the default is empty. It would refuse all other flags of the same xor group, and
// demand all of the same and group.
func TestFlagsInGroupsHaveNoDefault(t *testing.T) {
	for _, n := range newGrammar(t).commands {
		for _, f := range n.Flags {
			if f.HasDefault && len(f.Xor)+len(f.And) > 0 {
				t.Errorf("%s --%s is in a group and has a default; make it a pointer without one", n.FullPath(), f.Name)
			}
		}
	}
}

func TestExamplesInHelp(t *testing.T) {
	examples := map[example]string{}
	for _, n := range newGrammar(t).commands {
		prose := []string{n.Help}
		for _, f := range n.Flags {
			prose = append(prose, f.Help)
		}
		for _, arg := range n.Positional {
			prose = append(prose, arg.Help)
		}
		for line := range strings.Lines(n.Detail) {
			switch {
			case strings.HasPrefix(line, "    "):
				addExamples(examples, n.FullPath(), line, false)
			case strings.HasPrefix(strings.TrimSpace(line), "palisade "): // the manual page would run the examples together
				t.Errorf("%s: %q is not indented by 4 spaces", n.FullPath(), line)
			default:
				prose = append(prose, line)
			}
		}
		for _, m := range commandInProse.FindAllStringSubmatch(strings.Join(prose, "\n")+"\n", -1) {
			addExamples(examples, n.FullPath(), m[1], true)
		}
	}
	checkExamples(t, examples)
}

func TestExamplesInTheManual(t *testing.T) {
	pages, err := filepath.Glob("../../docs/*.md")
	if err != nil {
		t.Fatal(err)
	}
	inFolders, err := filepath.Glob("../../docs/*/*.md")
	if err != nil {
		t.Fatal(err)
	}
	pages = append(pages, inFolders...)
	examples := map[example]string{}
	for _, page := range append(pages, "../../README.md") {
		content, err := os.ReadFile(page)
		if err != nil {
			t.Fatal(err)
		}
		for i, part := range strings.Split(string(content), "```") {
			if fenced := i%2 == 1; fenced {
				addExamples(examples, page, part, false)
				continue
			}
			for _, m := range codeSpan.FindAllStringSubmatch(part, -1) {
				addExamples(examples, page, strings.NewReplacer("\n", " ", `\|`, "|").Replace(m[1]), true)
			}
			for _, m := range commandInProse.FindAllStringSubmatch(codeSpan.ReplaceAllString(part, ""), -1) {
				addExamples(examples, page, m[1], true)
			}
		}
	}
	checkExamples(t, examples)
}

func TestExamplesAreFoundInScripts(t *testing.T) {
	for script, want := range map[string][]string{
		`id=$(palisade block ls | jq .id) # palisade x`:     {"block ls"},
		"node-1# palisade status \\\n--wait > out":          {"status --wait"},
		`palisade block lift $(palisade schedule) --wait`:   {"schedule", "block lift 1 --wait"},
		`sudo bin/palisade a 'b; c' && ! palisade d 2>&1`:   {"a 'b; c'", "d"},
		`abuse: "|/usr/bin/palisade report add -"`:          {"report add -"},
		`journalctl -u palisade -p warning; $palisade = 1;`: nil,
	} {
		if got := commandsIn(script); !slices.Equal(got, want) {
			t.Errorf("%s has the commands %q, want %q", script, got, want)
		}
	}
}

func TestWrongExamplesAreRefused(t *testing.T) {
	g := newGrammar(t)
	for _, line := range []string{
		"nonsense", "vm nonsense web", "status --nonsense", "block add web --for soon", "block add web --port=",
		"block except b7 ann --account --remote", "block except b7 --account --billing allow", "block except b7 --billing maybe",
	} {
		if err := g.check(strings.Fields(line)); err == nil || missingRest.MatchString(err.Error()) {
			t.Errorf("palisade %s would pass as an example: %v", line, err)
		}
	}
}

// example is a command line without the name of the program.
type example struct {
	line   string
	inline bool // it is part of a sentence, which may name a command or a flag without what must follow
}

const shellWordPattern = `(?:'[^'\n]*'|"[^"\n]*"|[^\s'"|&;<>()#])+`

var (
	codeSpan       = regexp.MustCompile("`([^`]+)`")
	commandInProse = regexp.MustCompile(`(?:"|: |\()(palisade .*?)(?:[")\n]|[.,;]\s)`)
	shellWord      = regexp.MustCompile(shellWordPattern)
	shellCommand   = regexp.MustCompile(`(?m)(?:^|^ *(?:[\w-]+#|\$) |[|&;!]) *(?:(?:sudo|do|then|if|until|\w+=\S*) +)*` +
		`(?:\S*bin/|\./)?palisade((?: +` + shellWordPattern + `)+)`)
	substitution = regexp.MustCompile(`\$\(((?:'[^']*'|[^'()])*)\)`)
	missingRest  = regexp.MustCompile(`^expected (one of )?"|^missing flags: |^say what to block|"EOL"|missing value`)
)

// commandsIn returns the arguments of each call of palisade in a shell script.
func commandsIn(script string) (lines []string) {
	script = strings.NewReplacer("\\\n", "", " 2>", " >").Replace(script)
	for _, m := range substitution.FindAllStringSubmatch(script, -1) {
		lines = append(lines, commandsIn(m[1])...)
	}
	for _, m := range shellCommand.FindAllStringSubmatch(substitution.ReplaceAllString(script, "1"), -1) {
		lines = append(lines, strings.TrimSpace(m[1]))
	}
	return lines
}

func addExamples(origins map[example]string, origin, script string, inline bool) {
	for _, line := range commandsIn(script) {
		origins[example{line: line, inline: inline}] = origin
	}
}

func checkExamples(t *testing.T, origins map[example]string) {
	t.Helper()
	t.Logf("%d examples", len(origins))
	if len(origins) == 0 {
		t.Fatal("no examples were found")
	}
	// Placeholders get a value where not every word would do.
	expand := strings.NewReplacer(`'`, "", `"`, "", "COMMAND", "status", "EPOCH", "2", "TIME", "2h", "[VERSION]", "2")
	g := newGrammar(t)
	for e, origin := range origins {
		args := shellWord.FindAllString(e.line, -1)
		for i := range args {
			args[i] = expand.Replace(args[i])
		}
		if err := g.check(args); err != nil && (!e.inline || !missingRest.MatchString(err.Error())) {
			t.Errorf("%s: palisade %s: %v", origin, e.line, err)
		}
	}
}

// grammar parses many command lines with one parser, because building a parser takes much longer than using it.
type grammar struct {
	cli      rootCmd
	parser   *kong.Kong
	commands []*kong.Node
}

func newGrammar(t *testing.T) *grammar {
	t.Helper()
	var g grammar
	var err error
	if g.parser, err = newParser(&g.cli, io.Discard, io.Discard); err != nil {
		t.Fatal(err)
	}
	g.add(g.parser.Model.Node)
	return &g
}

func (g *grammar) add(n *kong.Node) {
	g.commands = append(g.commands, n)
	for _, child := range n.Children {
		g.add(child)
	}
}

// check returns the error with which a command line is refused before its command runs.
func (g *grammar) check(args []string) error {
	if slices.Equal(args, []string{"help", "--all"}) { // run answers this without the parser
		return nil
	}
	for _, n := range g.commands { // kong resets the values of the last line, but not these marks
		n.Active = false
		for _, f := range n.Flags {
			f.Set, f.Active = false, false
		}
		for _, arg := range n.Positional {
			arg.Set, arg.Active = false, false
		}
	}
	printedHelp := false
	g.parser.Exit = func(int) { printedHelp = true }
	if _, err := g.cli.Parse(g.parser, args); !printedHelp {
		return err
	}
	return nil
}
