package main

import (
	"io/fs"
	"maps"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

var (
	fenced  = regexp.MustCompile("(?ms)^```.*?^```")
	inline  = regexp.MustCompile("`[^`\n]*`")
	linked  = regexp.MustCompile(`\]\(([^()\s]+)\)`)
	mention = regexp.MustCompile(`(https?://[^\s"'()]*)?\b(docs/[\w/-]+\.md)(?:#([\w-]+))?`)
	heading = regexp.MustCompile(`(?m)^#+ +(.*)$`)
	dropped = regexp.MustCompile(`[^\p{L}\p{N} _-]`)
)

// anchors returns the names by which links can lead to the headings of a page. GitHub derives them from the headings.
func anchors(text string) map[string]bool {
	out := map[string]bool{}
	for _, m := range heading.FindAllStringSubmatch(fenced.ReplaceAllString(text, ""), -1) {
		title := dropped.ReplaceAllString(strings.ToLower(strings.TrimSpace(m[1])), "")
		out[strings.ReplaceAll(title, " ", "-")] = true
	}
	return out
}

// repository returns the root of the checkout, and the text of its files by their paths, without what is built or downloaded.
func repository(t *testing.T) (root string, files map[string]string) {
	t.Helper()
	root, err := filepath.Abs("../..")
	if err != nil {
		t.Fatal(err)
	}
	files = map[string]string{}
	err = filepath.WalkDir(root, func(path string, d fs.DirEntry, err error) error {
		if err != nil || path == root {
			return err
		}
		hidden := strings.HasPrefix(d.Name(), ".") && d.Name() != ".ci"
		switch {
		case d.IsDir() && (hidden || d.Name() == "node_modules" || d.Name() == "bin" || d.Name() == "dist"):
			return fs.SkipDir
		case d.Type().IsRegular():
			b, err := os.ReadFile(path)
			files[path] = string(b)
			return err
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return root, files
}

// TestLinksInCode follows every mention of a page of the manual: in comments, messages, the config file, alert rules and the web page.
func TestLinksInCode(t *testing.T) {
	root, files := repository(t)
	mentions := 0
	for path, text := range files {
		name, _ := filepath.Rel(root, path)
		for line := range strings.Lines(text) {
			if !strings.Contains(line, "docs/") {
				continue
			}
			for _, m := range mention.FindAllStringSubmatch(line, -1) {
				site, page, anchor := m[1], m[2], m[3]
				if site != "" && !strings.HasPrefix(site, "https://github.com/palisade/palisade/") {
					continue // the manual of another project
				}
				mentions++
				if to, exists := files[filepath.Join(root, page)]; !exists {
					t.Errorf("%s: there is no page %s", name, page)
				} else if anchor != "" && !anchors(to)[anchor] {
					t.Errorf("%s: %s has no heading #%s", name, page, anchor)
				}
			}
		}
	}
	if mentions < 100 {
		t.Errorf("only %d mentions were found", mentions)
	}
}

// TestLinksInGuides follows every link of every page of the repository that leads to a file or a heading in it.
func TestLinksInGuides(t *testing.T) {
	root, pages := repository(t)
	maps.DeleteFunc(pages, func(path, _ string) bool { return !strings.HasSuffix(path, ".md") })
	links := 0
	for page, text := range pages {
		name, _ := filepath.Rel(root, page)
		for _, m := range linked.FindAllStringSubmatch(inline.ReplaceAllString(fenced.ReplaceAllString(text, ""), ""), -1) {
			u, err := url.Parse(m[1])
			if err != nil {
				t.Errorf("%s: %s: %v", name, m[1], err)
				continue
			}
			if u.Scheme != "" {
				continue // a link to another site
			}
			links++
			target := page
			if u.Path != "" {
				target = filepath.Join(filepath.Dir(page), u.Path)
			}
			if _, err := os.Stat(target); err != nil {
				t.Errorf("%s: the link %s leads nowhere: %v", name, m[1], err)
			} else if to, isPage := pages[target]; u.Fragment != "" && isPage && !anchors(to)[u.Fragment] {
				t.Errorf("%s: the link %s: there is no such heading", name, m[1])
			}
		}
	}
	if links < 40 {
		t.Errorf("only %d links were found", links)
	}
	// Readers find a guide only if the index links to it.
	index := filepath.Join(root, "docs", "README.md")
	for page := range pages {
		name, inManual := strings.CutPrefix(page, filepath.Dir(index)+"/")
		if inManual && page != index && !strings.Contains(pages[index], "("+name) {
			t.Errorf("docs/README.md has no link to %s", name)
		}
	}
}
