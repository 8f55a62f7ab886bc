package fleetconfig

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/pelletier/go-toml/v2"

	"github.com/palisade/palisade/internal/util/text"
)

const (
	// MaxBytes limits a file, and the request that is made of it.
	MaxBytes       = 4 << 20
	maxSecretBytes = 64 << 10
)

// File is a configuration file whose references have been resolved.
type File struct {
	Sections map[string]json.RawMessage

	name     string
	lines    lineIndex
	literals map[string]bool // the paths of the texts that are written out in the file, and are not masked
	errs     []error
}

// Read reads a file in any encoding that text.Bytes knows. References to files are relative to the folder of name. Errors begin with the
// name and the line.
func Read(name string, in io.Reader) (*File, error) {
	data, err := readText(in, MaxBytes)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	f := &File{Sections: map[string]json.RawMessage{}, name: name, literals: map[string]bool{}}
	var document map[string]any
	if err := toml.Unmarshal(data, &document); err != nil {
		if syntax, ok := errors.AsType[*toml.DecodeError](err); ok {
			line, _ := syntax.Position()
			name = fmt.Sprintf("%s:%d", name, line)
		}
		return nil, fmt.Errorf("%s: %s", name, strings.TrimPrefix(err.Error(), "toml: "))
	}
	f.lines = indexLines(data)
	for _, section := range slices.Sorted(maps.Keys(document)) {
		if f.Sections[section], err = json.Marshal(f.resolve(section, document[section])); err != nil {
			f.fail(section, err)
		}
	}
	return f, errors.Join(f.errs...)
}

// readText returns UTF-8 with Unix line ends, so that a text of several lines does not depend on how git has checked the file out.
func readText(in io.Reader, limit int64) ([]byte, error) {
	data, err := io.ReadAll(io.LimitReader(in, limit+1))
	if err != nil {
		return nil, err
	}
	if int64(len(data)) > limit {
		return nil, fmt.Errorf("the file has more than %d KiB", limit>>10)
	}
	data, err = text.Bytes(data)
	return []byte(strings.ReplaceAll(string(data), "\r\n", "\n")), err
}

// Locate returns "FILE:LINE: PATH" for the path of a table or key. A key that the file lacks gets the line of its table.
func (f *File) Locate(path string) string {
	if line := f.lines.find(path); line > 0 {
		return fmt.Sprintf("%s:%d: %s", f.name, line, path)
	}
	return f.name + ": " + path
}

// IsLiteral reports whether the file itself has the whole text of a key.
func (f *File) IsLiteral(path string) bool { return f.literals[path] }

func (f *File) fail(path string, err error) {
	f.errs = append(f.errs, fmt.Errorf("%s: %w", f.Locate(path), err))
}

// resolve replaces the references in a value by their texts.
func (f *File) resolve(path string, value any) any {
	switch v := value.(type) {
	case string:
		f.literals[path] = v != "" && !Masked(v)
	case float64:
		if math.IsNaN(v) || math.IsInf(v, 0) {
			f.fail(path, errors.New("must be a finite number"))
			return nil
		}
	case []any:
		for i := range v {
			v[i] = f.resolve(fmt.Sprintf("%s[%d]", path, i), v[i])
		}
	case map[string]any:
		_, inFile := v["file"].(string)
		_, inVariable := v["env"].(string)
		if inFile || inVariable {
			secret, err := f.dereference(v)
			if err != nil {
				f.fail(path, err)
			}
			return secret
		}
		for _, key := range slices.Sorted(maps.Keys(v)) {
			v[key] = f.resolve(path+"."+key, v[key])
		}
	}
	return value
}

// dereference returns the text to which a reference refers. An empty one is an error, because it would silently remove or keep a secret.
func (f *File) dereference(reference map[string]any) (string, error) {
	file, _ := reference["file"].(string)
	variable, _ := reference["env"].(string)
	fallback, hasFallback := reference["default"].(string)
	switch {
	case file != "" && len(reference) == 1:
		return f.readSecret(file)
	case variable != "" && (len(reference) == 1 || hasFallback && len(reference) == 2):
		value, set := os.LookupEnv(variable)
		if !set && hasFallback {
			return fallback, nil
		}
		if value = text.Trim(value); value == "" {
			return "", fmt.Errorf("the variable %s is empty or not set", variable)
		}
		return value, nil
	}
	return "", errors.New(`want { file = "PATH" }, { env = "NAME" } or { env = "NAME", default = "TEXT" }`)
}

func (f *File) readSecret(path string) (string, error) {
	if !filepath.IsAbs(path) {
		path = filepath.Join(filepath.Dir(f.name), path)
	}
	in, err := os.Open(path)
	if err != nil {
		return "", err
	}
	defer in.Close()
	data, err := readText(in, maxSecretBytes)
	if err != nil {
		return "", fmt.Errorf("%s: %w", path, err)
	}
	if data = text.TrimBytes(data); len(data) == 0 {
		return "", fmt.Errorf("%s is empty", path)
	}
	return string(data), nil
}
