package language

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	bcp47 "golang.org/x/text/language"

	"github.com/palisade/palisade/fsm"
)

const (
	// nameKey is the text by which a language exists.
	nameKey      = "language_name"
	maxLanguages = 40
)

var tagForm = regexp.MustCompile(`^[a-z]{2,3}(-[a-z0-9]{2,8}){0,2}$`)

// ParseTag returns the form of a tag that the other functions return, and that Load and Remove expect.
func ParseTag(typed string) (string, error) {
	tag := normalize(typed)
	parsed, err := bcp47.Raw.Parse(tag)
	if err != nil || !tagForm.MatchString(tag) {
		return "", fmt.Errorf("%q is not a language tag such as de or pt-br", typed)
	}
	return normalize(parsed.String()), nil
}

// Tags returns the shipped and the loaded languages, sorted.
func Tags(view *fsm.View) []string {
	tags := slices.Collect(maps.Keys(shipped()))
	for o := range textIndex.Objects(view, nameKey) {
		tags = append(tags, strings.TrimSuffix(o.ID, "."+nameKey))
	}
	slices.Sort(tags)
	return slices.Compact(tags)
}

// Name returns what the language calls itself.
func (t Texts) Name() string { return t.Text(nameKey) }

// IsShipped reports whether a language is built in.
func IsShipped(tag string) bool { return shipped()[tag] != nil }

// Count returns how many of the language's texts the hoster has loaded, and how many fall back to English.
func (t Texts) Count() (loaded, inEnglish int) {
	for key := range shipped()[English] {
		if _, own := kindText.Object(t.view, textID(t.tag, key)); own {
			loaded++
		} else if _, from := t.lookup(key); from == English && t.tag != English {
			inEnglish++
		}
	}
	return loaded, inEnglish
}

// Load returns the ops that store the texts of a file; other texts stay. A text that is empty or equals its default is not stored, so it
// gets the corrections of later releases.
func Load(view *fsm.View, tag, file string) ([]fsm.Op, error) {
	texts, err := parse(file)
	if err != nil {
		return nil, err
	}
	t := For(view, tag)
	name := t.Name()
	var ops []fsm.Op
	for _, key := range slices.Sorted(maps.Keys(texts)) {
		wanted, id := texts[key], textID(tag, key)
		current, _ := t.lookup(key)
		byDefault, _ := t.lookupDefault(key)
		if wanted == "" {
			wanted = byDefault
		}
		if key == nameKey {
			name = wanted
		}
		if _, stored := kindText.Object(view, id); stored && wanted == byDefault {
			ops = append(ops, kindText.Delete(id, 0))
		} else if wanted != current {
			ops = append(ops, kindText.Put(id, storedText{wanted}, nil))
		}
	}
	return ops, checkLanguage(view, tag, name)
}

// checkLanguage refuses a new language without a name of its own, and so also a file that is loaded under the wrong tag.
func checkLanguage(view *fsm.View, tag, name string) error {
	others := slices.DeleteFunc(Tags(view), func(other string) bool { return other == tag })
	if len(others) >= maxLanguages {
		return fmt.Errorf("there are %d languages, which is the limit; remove one first", maxLanguages)
	}
	for _, other := range others {
		if For(view, other).Name() == name {
			return fmt.Errorf(`%s would be named %q, like %s; check the tag, or give it its own name, as in %s = "Français"`,
				tag, name, other, nameKey)
		}
	}
	return nil
}

// Remove returns the ops that delete the hoster's texts of a language.
func Remove(view *fsm.View, tag string) (ops []fsm.Op) {
	for o := range textIndex.Objects(view, tag) {
		ops = append(ops, kindText.Delete(o.ID, 0))
	}
	return ops
}
