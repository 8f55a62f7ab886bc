package customer

import (
	"context"
	"net/http"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/feature/internal/customers"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/state/language"
)

const languagesPath = "/v1/languages"

type listedLanguage struct {
	Tag       string `json:"tag" example:"de"`
	Name      string `json:"name" example:"Deutsch"`
	Shipped   bool   `json:"shipped" doc:"True for a built-in language"`
	Loaded    int    `json:"loaded" doc:"Number of the hoster's own texts"`
	InEnglish int    `json:"in_english" doc:"Number of texts that fall back to English"`
}

type languageList struct {
	Items []listedLanguage `json:"items" nullable:"false"`
}

type languageFile struct {
	File string `json:"file" maxLength:"200000" doc:"The content of a language file, in TOML"`
}

type languageChange struct {
	Changed int `json:"changed" doc:"Number of texts that have changed"`
}

type exportLanguageInput struct {
	Tag string `path:"tag" maxLength:"35" example:"de"`
}

type removeLanguageInput struct {
	api.WriteInput
	Tag string `path:"tag" maxLength:"35" example:"de"`
}

type loadLanguageInput struct {
	api.WriteInput
	Tag  string `path:"tag" maxLength:"35" example:"de"`
	Body languageFile
}

func languageRoutes() []api.Route {
	const path = languagesPath + "/{tag}"
	return []api.Route{
		api.Get(languagesPath, "list-languages", "List the languages of the texts for customers", api.ScopeInfrastructure, listLanguages),
		api.Get(path, "export-language", "Export all texts of a language, with English for missing ones", api.ScopeInfrastructure,
			exportLanguage),
		api.Handle(api.Operation{
			Method: http.MethodPost, Path: path, ID: "load-language", Summary: "Load some or all texts of a language; its other texts stay",
			Scope: fsm.ScopeAdmin, Codes: []wire.Code{wire.CodeUpgrade, wire.CodeConflict},
		}, loadLanguage),
		api.Handle(api.Operation{
			Method: http.MethodDelete, Path: path, ID: "delete-language", Summary: "Delete the loaded texts of a language",
			Scope: fsm.ScopeAdmin, Codes: []wire.Code{wire.CodeNotFound, wire.CodeConflict},
		}, removeLanguage),
	}
}

func listLanguages(_ context.Context, f api.Fleet, _ *struct{}) (*feature.Output[languageList], error) {
	view, out := f.View(), &feature.Output[languageList]{}
	for _, tag := range language.Tags(view) {
		texts := language.For(view, tag)
		item := listedLanguage{Tag: tag, Name: texts.Name(), Shipped: language.IsShipped(tag)}
		item.Loaded, item.InEnglish = texts.Count()
		out.Body.Items = append(out.Body.Items, item)
	}
	return out, nil
}

func parseTag(field, typed string) (string, error) {
	tag, err := language.ParseTag(typed)
	if err != nil {
		return "", api.RefuseField(field, typed, "%s", err)
	}
	return tag, nil
}

func exportLanguage(_ context.Context, f api.Fleet, in *exportLanguageInput) (*feature.Output[languageFile], error) {
	tag, err := parseTag("path.tag", in.Tag)
	if err != nil {
		return nil, err
	}
	return &feature.Output[languageFile]{Body: languageFile{language.For(f.View(), tag).Export()}}, nil
}

func loadLanguage(ctx context.Context, f api.Fleet, in *loadLanguageInput) (*feature.Output[languageChange], error) {
	tag, err := parseTag("path.tag", in.Tag)
	if err != nil {
		return nil, err
	}
	view, err := f.ReadStrong(ctx) // only differences are written, so a stale state would lose changes
	if err != nil {
		return nil, err
	}
	ops, err := language.Load(view, tag, in.Body.File)
	if err != nil {
		return nil, api.RefuseField("body.file", nil, "%s", err)
	}
	return changeTexts(ctx, f, in.WriteInput, ops)
}

func removeLanguage(ctx context.Context, f api.Fleet, in *removeLanguageInput) (*feature.Output[languageChange], error) {
	tag, err := parseTag("path.tag", in.Tag)
	if err != nil {
		return nil, err
	}
	view, err := f.ReadStrong(ctx)
	if err != nil {
		return nil, err
	}
	if site, _ := customers.KindSite.Get(view, customers.Fleet); site.Language == tag && !language.IsShipped(tag) {
		return nil, api.Refuse(wire.CodeConflict, `%s is the default language; first run "palisade account site --language en"`, tag)
	}
	ops := language.Remove(view, tag)
	if len(ops) == 0 && !f.Answered(ctx, in.Key) {
		return nil, api.Refuse(wire.CodeNotFound, "no texts are loaded for %s", tag)
	}
	return changeTexts(ctx, f, in.WriteInput, ops)
}

// changeTexts commits all ops or none.
func changeTexts(ctx context.Context, f api.Fleet, in api.WriteInput, ops []fsm.Op) (*feature.Output[languageChange], error) {
	out := &feature.Output[languageChange]{Body: languageChange{len(ops)}}
	if len(ops) == 0 {
		return out, nil
	}
	res, err := f.Propose(ctx, in, fsm.Batch{Atomic: true, Ops: ops}, nil)
	for _, item := range res.Items {
		if item.Err != nil && item.Err.Code != fsm.CodeAborted {
			return nil, api.Refusal(item.Err, nil)
		}
	}
	return out, err
}
