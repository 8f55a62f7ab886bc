package cli

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"regexp"
	"strconv"
	"strings"

	"github.com/palisade/palisade/feature/apps/internal/state"
	"github.com/palisade/palisade/internal/util/text"
)

// The syntax of Docker Compose's env_file. The web page has the same in variables.ts; both are tested with testdata/env_files.json.
var (
	envBlank = regexp.MustCompile(`^(?:\s|#[^\n]*)*`)
	// envLine captures the name, the separator, and the value with its quotes.
	envLine = regexp.MustCompile(`^(?:export[ \t]+)?([A-Za-z_][\w.-]*)(?:[ \t]*([=:])(?:[ \t]*` +
		`("(?:[^"\\]|\\[\s\S])*"|'(?:[^'\\]|\\[\s\S])*'|[^"'\s][^\n]*?))??)?(?:[ \t]* #[^\n]*|[ \t]*)(?:\n|$)`)
	envReference = regexp.MustCompile(referencePattern)
	envEscape    = regexp.MustCompile(`\\[abfnrtv"\\$]`)
)

// referencePattern captures the name of $NAME, or the name, operator and operand of ${NAME:-operand}.
const referencePattern = `\$(?:\$|([A-Za-z_]\w*)|\{([A-Za-z_]\w*)(?:(:?[-+?])((?:[^{}]|\{[^{}]*\})*))?\}|\{)`

// The errors quote nothing, because any part of a wrong line may be a secret.
var (
	errEnvSyntax = errors.New("write NAME=VALUE, and close each quote")
	errEnvUnset  = errors.New("it needs a variable that is not set; if a $ is a part of the value, put the value in single quotes")
)

// environment returns the variables of --env-file and --env. Later files override earlier ones, and --env overrides them all.
func (c *runCmd) environment() (map[string]string, error) {
	given, err := variables(c.Env)
	if err != nil || len(c.EnvFile) == 0 {
		return given, err
	}
	all := envFile{}
	for _, name := range c.EnvFile {
		if err := all.read(name); err != nil {
			return nil, fmt.Errorf("--env-file %s: %w", name, err)
		}
	}
	maps.Copy(all, given)
	if why := state.EnvironmentFault(all); why != "" {
		return nil, errors.New("--env-file " + why)
	}
	return all, nil
}

// envFile has the variables that were read so far.
type envFile map[string]string

func (e envFile) read(name string) error {
	const maxBytes = 1 << 20
	f, err := os.Open(name)
	if err != nil {
		return err
	}
	defer f.Close()
	content, err := io.ReadAll(io.LimitReader(text.NewReader(f), maxBytes+1))
	if err != nil || len(content) > maxBytes {
		return cmp.Or(err, errors.New("it is larger than 1 MiB"))
	}
	source := strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(string(content))
	for at := len(envBlank.FindString(source)); at < len(source); at += len(envBlank.FindString(source[at:])) {
		parts := envLine.FindStringSubmatch(source[at:])
		if err := e.assign(parts); err != nil {
			return fmt.Errorf("line %d: %w", 1+strings.Count(source[:at], "\n"), err)
		}
		at += len(parts[0])
	}
	return nil
}

// assign takes a match of envLine.
func (e envFile) assign(parts []string) (err error) {
	if parts == nil {
		return errEnvSyntax
	}
	name, separator, value := parts[1], parts[2], parts[3]
	switch {
	case separator == ":" && strings.HasPrefix(value, "//"): // a URL without a name
		return errEnvSyntax
	case separator == "":
		var set bool
		if value, set = os.LookupEnv(name); !set {
			return errEnvSyntax
		}
	case strings.HasPrefix(value, "'"):
		value = strings.ReplaceAll(value[1:len(value)-1], `\'`, "'")
	case strings.HasPrefix(value, `"`):
		value, err = e.expand(envEscape.ReplaceAllStringFunc(value[1:len(value)-1], func(escape string) string {
			plain, _ := strconv.Unquote(`"` + escape + `"`) // fails only for \$
			return cmp.Or(plain, "$$")
		}))
	default:
		value, err = e.expand(value)
	}
	e[name] = value
	return err
}

// expand replaces references to variables. Compose would drop one that is not set, and so cut a password short at a $.
func (e envFile) expand(value string) (_ string, failed error) {
	value = envReference.ReplaceAllStringFunc(value, func(reference string) string {
		resolved, err := e.resolve(envReference.FindStringSubmatch(reference))
		failed = cmp.Or(failed, err)
		return resolved
	})
	return value, failed
}

// resolve takes a match of envReference.
func (e envFile) resolve(parts []string) (string, error) {
	name, operator, operand := parts[1]+parts[2], parts[3], parts[4]
	value, set := os.LookupEnv(name)
	if !set {
		value, set = e[name]
	}
	operator, emptyIsUnset := strings.CutPrefix(operator, ":")
	if emptyIsUnset && value == "" {
		set = false
	}
	switch {
	case parts[0] == "$$":
		return "$", nil
	case operator == "-" && !set, operator == "+" && set:
		return e.expand(operand)
	case set, operator == "+":
		return value, nil
	}
	return "", errEnvUnset
}
