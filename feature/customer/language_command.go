package customer

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"strconv"

	"github.com/palisade/palisade/internal/util/console"
	"github.com/palisade/palisade/internal/util/text"
)

const maxLanguageFileBytes = 512 << 10

type languageCommands struct {
	Ls     languageLsCmd     `cmd:"" aliases:"list" list:"" help:"List the languages."`
	Export languageExportCmd `cmd:"" help:"Print all texts of a language as a file to edit. Missing texts are in English."`
	Load   languageLoadCmd   `cmd:"" help:"Load some or all texts of a language from a file. Its other texts stay."`
	Rm     languageRmCmd     `cmd:"" several:"" help:"Delete the loaded texts of a language. Shipped texts apply again."`
}

type languageLsCmd struct{}

func (*languageLsCmd) Run(ctx context.Context, t console.Terminal) error {
	return console.Show(ctx, t, languagesPath, nil, func(all *languageList) error {
		var rows [][]string
		for _, l := range all.Items {
			shipped := "no"
			if l.Shipped {
				shipped = "yes"
			}
			rows = append(rows, []string{l.Tag, l.Name, shipped, strconv.Itoa(l.Loaded), strconv.Itoa(l.InEnglish)})
		}
		return t.PrintTable([]string{"TAG", "NAME", "SHIPPED", "OWN TEXTS", "IN ENGLISH"}, rows)
	})
}

type languageCmd struct {
	Tag string `arg:"" help:"The language, such as de or pt-br."`
}

func (c *languageCmd) path() string { return languagesPath + "/" + url.PathEscape(c.Tag) }

func (c *languageCmd) change(ctx context.Context, t console.Terminal, method string, body any) error {
	var change languageChange
	if err := t.Send(ctx, method, c.path(), body, &change); err != nil {
		return err
	}
	if t.JSON() {
		return t.PrintJSON(change)
	}
	return t.PrintText(fmt.Sprintf("texts changed in %s: %d\n", c.Tag, change.Changed))
}

type languageExportCmd struct{ languageCmd }

func (c *languageExportCmd) Run(ctx context.Context, t console.Terminal) error {
	return console.Show(ctx, t, c.path(), nil, func(l *languageFile) error { return t.PrintText(l.File) })
}

type languageLoadCmd struct {
	languageCmd
	File string `arg:"" help:"The TOML file, or - for standard input."`
}

func (c *languageLoadCmd) Run(ctx context.Context, t console.Terminal) error {
	in := os.Stdin
	if c.File != "-" {
		file, err := os.Open(c.File)
		if err != nil {
			return err
		}
		defer file.Close()
		in = file
	}
	data, err := io.ReadAll(io.LimitReader(text.NewReader(in), maxLanguageFileBytes+1))
	if err != nil {
		return fmt.Errorf("%s: %w", c.File, err)
	}
	if len(data) > maxLanguageFileBytes {
		return fmt.Errorf("%s is too large for a language file", c.File)
	}
	return c.change(ctx, t, http.MethodPost, languageFile{string(data)})
}

type languageRmCmd struct{ languageCmd }

func (c *languageRmCmd) Run(ctx context.Context, t console.Terminal) error {
	return c.change(ctx, t, http.MethodDelete, nil)
}
