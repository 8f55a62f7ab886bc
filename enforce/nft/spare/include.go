package spare

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
)

const (
	// includePath is where Debian's nft looks for included files.
	includePath = "/etc"
	// maxDepth is below nft's own limit for nested includes, which is 16.
	maxDepth = 8
)

// errRelative is returned because nft 1.1 also looks for included files beside the file of -f, which the rewritten script is not.
var errRelative = errors.New("a file outside of " + includePath + " includes a relative path")

// include puts the content of included files in place of the statement, if that content has to change.
func (r *rewriter) include(s statement, depth int) (string, error) {
	if len(s.words) != 2 || s.block || s.words[1][0] != '"' || depth == maxDepth {
		return "", fmt.Errorf("can't follow %q", strings.Join(s.words, " "))
	}
	files, err := r.included(strings.Trim(s.words[1], `"`))
	if err != nil {
		return "", err
	}
	var out strings.Builder
	anyChanged := false
	for _, file := range files {
		script, err := readScript(file)
		if err != nil {
			return "", err
		}
		rewritten, changed, err := r.rewrite(script, depth+1)
		if err != nil {
			return "", err
		}
		if changed && !strings.HasSuffix(script, "\n") { // nft continues the last statement with the text after the include
			return "", fmt.Errorf("%s does not end with a newline", file)
		}
		anyChanged = anyChanged || changed
		out.WriteString(rewritten)
	}
	if !anyChanged {
		return s.text, nil
	}
	return out.String(), nil
}

// included returns the files that a pattern includes, in nft's order.
func (r *rewriter) included(pattern string) ([]string, error) {
	if isRelative(pattern) {
		if !r.findsRelative() {
			return nil, errRelative
		}
		pattern = includePath + "/" + pattern
	}
	folder, name := filepath.Split(pattern)
	if strings.ContainsAny(folder, `*?[\`) || strings.ContainsAny(name, `[\`) { // here glob(3) differs from Go's patterns
		return nil, fmt.Errorf("can't follow the pattern %q", pattern)
	}
	if !strings.ContainsAny(name, "*?") {
		return []string{pattern}, nil
	}
	matches, err := filepath.Glob(pattern)
	var files []string
	for _, file := range matches {
		info, err := os.Stat(file)
		hidden := filepath.Base(file)[0] == '.' && name[0] != '.'
		if isFolder := err == nil && info.IsDir(); !hidden && !isFolder {
			files = append(files, file)
		}
	}
	return files, err
}

// isRelative reports whether nft looks for a file in its include path.
func isRelative(pattern string) bool {
	return !strings.HasPrefix(pattern, "/") && !strings.HasPrefix(pattern, "./") && !strings.HasPrefix(pattern, "../")
}

// findsRelative reports whether the rewritten script finds the same files by relative paths as the original does.
func (r *rewriter) findsRelative() bool { return r.file == "" || filepath.Dir(r.file) == includePath }

var nestedInclude = regexp.MustCompile(`\binclude[\s\\]*"([^"]*)"`)

// checkNested refuses a statement that includes a file inside its braces, if the rewritten script might find another file.
func (r *rewriter) checkNested(s statement) error {
	if !s.nested || r.findsRelative() {
		return nil
	}
	for _, found := range nestedInclude.FindAllStringSubmatch(s.text, -1) {
		if isRelative(found[1]) {
			return errRelative
		}
	}
	return nil
}
