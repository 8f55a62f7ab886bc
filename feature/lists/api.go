package lists

import (
	"bufio"
	"context"
	"net/http"
	"net/netip"
	"slices"
	"strconv"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/wire"
)

const (
	maxPatchBytes     = 8 << 20
	maxContentBytes   = 128 << 20 // of a PUT
	contentReadLimit  = 5 * time.Minute
	contentWriteLimit = 10 * time.Minute
)

func routes(maxBytes int64) []api.Route {
	changing := []wire.Code{wire.CodeNotFound, wire.CodeConflict, wire.CodeRevision}
	return []api.Route{
		api.Get("/v1/lists", "list-lists", "List the lists", fsm.ScopeViewer, listLists),
		api.Get("/v1/lists/{name}", "get-list", "Show a list", fsm.ScopeViewer, getList, wire.CodeNotFound),
		api.Stream(api.Streaming{
			Operation: api.Operation{
				Method: http.MethodGet, Path: "/v1/lists/{name}/entries", ID: "list-entries", Summary: "Show what is on a list",
				Scope:       fsm.ScopeViewer,
				Codes:       []wire.Code{wire.CodeNotFound},
				Description: "One address or CIDR on each line, sorted, IPv4 first. PUT takes the same form.",
			},
			Response: api.Body{Description: "The entries", Types: map[string]any{"text/plain": nil}},
		}, listEntries),
		api.Stream(api.Streaming{
			Operation: api.Operation{
				Method: http.MethodPut, Path: "/v1/lists/{name}", ID: "put-list", Summary: "Replace a list, or create it", Scope: fsm.ScopeOperator,
				Codes: []wire.Code{wire.CodeConflict, wire.CodeRevision}, MaxBody: maxBytes, Description: putDescription, NoSideEffects: true,
			},
			Request:     api.Body{Types: map[string]any{"text/plain": nil, "application/json": wire.ListPrefixesRequest{}}},
			Response:    api.Body{Description: http.StatusText(http.StatusOK), Types: map[string]any{"application/json": wire.ListResult{}}},
			ReadTimeout: contentReadLimit, WriteTimeout: contentWriteLimit,
		}, putList),
		api.Handle(api.Operation{
			Method: http.MethodPatch, Path: "/v1/lists/{name}", ID: "patch-list", Summary: "Add and remove entries, or describe a list",
			Scope: fsm.ScopeOperator,
			Codes: changing, MaxBody: maxPatchBytes,
		}, patchList),
		api.Handle(api.Operation{
			Method: http.MethodDelete, Path: "/v1/lists/{name}", ID: "delete-list", Summary: "Delete a list that no block uses",
			Scope: fsm.ScopeOperator,
			Codes: changing, Status: http.StatusNoContent,
		}, deleteList),
		api.Handle(api.Operation{
			Method: http.MethodPut, Path: "/v1/lists/{name}/source", ID: "put-list-source",
			Summary: "Let the leader load a list from a file or a URL",
			Scope:   fsm.ScopeAdmin, Codes: changing, Secret: true,
		}, putFeed),
		api.Handle(api.Operation{
			Method: http.MethodDelete, Path: "/v1/lists/{name}/source", ID: "delete-list-source", Summary: "Stop loading a list; its content stays",
			Scope: fsm.ScopeAdmin, Codes: changing,
		}, deleteFeed),
	}
}

type listListsInput struct {
	api.ReadInput
	api.PageInput
}

type listListsOutput struct {
	api.ReadHeaders
	Body wire.Page[wire.List]
}

func listLists(ctx context.Context, f api.Fleet, in *listListsInput) (*listListsOutput, error) {
	v, h, err := f.Read(ctx, in.ReadInput)
	if err != nil {
		return nil, err
	}
	page, err := api.Paginate(in.PageInput, "list", v.Lists, func(l *fsm.List) string { return l.Name },
		func(l *fsm.List) wire.List { return api.ShowList(v, l) })
	if err != nil {
		return nil, err
	}
	addStatus(ctx, f, page.Items)
	return &listListsOutput{ReadHeaders: h, Body: page}, nil
}

// ListInput has the path parameter of every route about one list.
type ListInput struct {
	Name string `path:"name" maxLength:"64" example:"drop"`
}

type getListInput struct {
	api.ReadInput
	ListInput
}

type getListOutput struct {
	api.ReadHeaders
	ETag string `header:"ETag" doc:"Revision of the list, for If-Match"`
	Body wire.List
}

// find returns a list and its content, or the answer of the API if there is no such list.
func find(v *fsm.View, name string) (*fsm.List, fsm.PrefixSet, error) {
	l, set, ok := v.List(name)
	if !ok {
		p := api.Refuse(wire.CodeNotFound, "there is no list %q", api.Echo(name))
		p.Errors = []wire.FieldError{{Location: "path.name", Message: "is not the name of a list", Value: api.Echo(name)}}
		return nil, set, p
	}
	return l, set, nil
}

func getList(ctx context.Context, f api.Fleet, in *getListInput) (*getListOutput, error) {
	v, h, err := f.Read(ctx, in.ReadInput)
	if err != nil {
		return nil, err
	}
	l, _, err := find(v, in.Name)
	if err != nil {
		return nil, err
	}
	one := []wire.List{api.ShowList(v, l)}
	addStatus(ctx, f, one)
	return &getListOutput{ReadHeaders: h, ETag: api.ETag(l.Revision), Body: one[0]}, nil
}

type entriesInput struct {
	api.ReadInput
	ListInput
	Within string `query:"within" maxLength:"64" doc:"Address or CIDR: only the entries that overlap it" example:"192.0.2.7"`
	Offset int    `query:"offset" minimum:"0" doc:"How many entries to skip"`
	Limit  int    `query:"limit" minimum:"0" doc:"The largest number of entries to return; 0 or missing: all"`
}

func listEntries(ctx context.Context, f api.Fleet, in *entriesInput, w http.ResponseWriter, _ *http.Request) error {
	v, h, err := f.Read(ctx, in.ReadInput)
	if err != nil {
		return err
	}
	l, set, err := find(v, in.Name)
	if err != nil {
		return err
	}
	entries := set.All()
	if in.Within != "" {
		p, refused := api.ParsePrefix("within", in.Within)
		if refused != nil {
			return api.Refusal(refused, api.Fields{"within": {Location: "query.within", Value: in.Within}})
		}
		entries = set.Within(p)
		if around, ok := set.Covering(p); ok {
			entries = slices.Values([]netip.Prefix{around})
		}
	}
	head := w.Header()
	head.Set("Content-Type", "text/plain; charset=utf-8")
	head.Set("ETag", api.ETag(l.Revision))
	head.Set("Palisade-Index", strconv.FormatUint(h.Index, 10))
	head.Set("Palisade-Age-Ms", strconv.FormatInt(h.Age, 10))
	out := bufio.NewWriterSize(w, 64<<10)
	var line []byte
	position := 0
	for p := range entries {
		position++
		if position <= in.Offset {
			continue
		}
		if in.Limit > 0 && position-in.Offset > in.Limit {
			break
		}
		line = append(line[:0], p.String()...)
		if p.IsSingleIP() {
			line = p.Addr().AppendTo(line[:0])
		}
		if _, err := out.Write(append(line, '\n')); err != nil {
			return nil // the caller has gone
		}
	}
	_ = out.Flush()
	return nil
}

type deleteListInput struct {
	api.WriteInput
	api.MatchInput
	ListInput
}

type deleteListOutput struct{ api.WriteHeaders }

func deleteList(ctx context.Context, f api.Fleet, in *deleteListInput) (*deleteListOutput, error) {
	rev, err := in.Revision()
	if err != nil {
		return nil, err
	}
	if err := mayChange(ctx, f, f.View(), in.Name); err != nil {
		return nil, err
	}
	if l, _, ok := f.View().List(in.Name); ok && l.Source != (fsm.ListSource{}) {
		if p := f.Needs(ctx, fsm.ScopeAdmin, "to delete a list that is loaded from a source"); p != nil {
			return nil, p
		}
	}
	res, err := f.Propose(ctx, in.WriteInput, fsm.DeleteList{Name: in.Name, IfRevision: rev}, fields(in.Name, in.IfMatch))
	if err != nil {
		return nil, err
	}
	return &deleteListOutput{api.Wrote(res, 0)}, nil
}

// fields says, for each field that the state machine may refuse, which part of the request has this field.
func fields(name, ifMatch string) api.Fields {
	return api.Fields{
		"name": {Location: "path.name", Value: name}, "if_revision": {Location: "header.If-Match", Value: ifMatch},
		"prefixes": {Location: "body"},
		"owner":    {Location: "body.owner"}, "note": {Location: "body.note"},
		"source.url": {Location: "body.url"}, "source.interval": {Location: "body.interval"}, "source.max_bytes": {Location: "body.max_bytes"},
		"source.column": {Location: "body.column"}, "source.header": {Location: "body.header"},
	}
}

// lost returns the error for a committed write whose result lacks the list.
func lost(res fsm.Result) error {
	return api.Refuse(wire.CodeInternal, "the write was committed at index %d, but its result has no list", res.Index)
}
