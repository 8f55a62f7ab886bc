package language

import (
	"embed"
	"io/fs"
	"strings"
	"sync"

	"github.com/pelletier/go-toml/v2"
)

//go:embed texts
var files embed.FS

// shipped returns the built-in texts by language and key. Errors are ignored here, because TestShippedLanguages checks the files.
var shipped = sync.OnceValue(func() map[string]map[string]string { //nolint:gochecknoglobals // parsed once, and never changed
	all := map[string]map[string]string{}
	folders, _ := files.ReadDir("texts")
	for _, folder := range folders {
		texts := map[string]string{}
		_ = toml.Unmarshal([]byte(shippedFile(folder.Name())), &texts)
		all[folder.Name()] = texts
	}
	return all
})

// shippedFile joins the files of a built-in language.
func shippedFile(tag string) string {
	var parts []string
	names, _ := fs.Glob(files, "texts/"+tag+"/*.toml")
	for _, name := range names {
		data, _ := files.ReadFile(name)
		parts = append(parts, string(data))
	}
	return strings.Join(parts, "\n")
}
