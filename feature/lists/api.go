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
	"github.com/palisade/palisade/httpapi"
	"github.com/palisade/palisade/httpapi/wire"
)

const (
	maxPatchBytes     = 8 << 20
	maxContentBytes   = 128 << 20 // of a PUT
	contentReadLimit  = 5 * time.Minute
	contentWriteLimit = 10 * time.Minute
)

func routes(maxBytes int64) []httpapi.Route {
	changing := []wire.Code{wire.CodeNotFound, wire.CodeConflict, wire.CodeRevision}
	return []httpapi.Route{
		httpapi.Get("/v1/lists", "list-lists", "List the lists", httpapi.ScopeViewer, listLists),
		httpapi.Get("/v1/lists/{name}", "get-list", "Show a list", httpapi.ScopeViewer, getList, wire.CodeNotFound),
		httpapi.Stream(httpapi.Streaming{
			Operation: httpapi.Operation{
				Method: http.MethodGet, Path: "/v1/lists/{name}/entries", ID: "list-entries", Summary: "Show what is on a list",
				Scope:       httpapi.ScopeViewer,
				Codes:       []wire.Code{wire.CodeNotFound},
				Description: "One address or CIDR on each line, sorted, IPv4 first. PUT takes the same form.",
			},
			Response: httpapi.Body{Description: "The entries", Types: map[string]any{"text/plain": nil}},
		}, listEntries),
		httpapi.Stream(httpapi.Streaming{
			Operation: httpapi.Operation{
				Method: http.MethodPut, Path: "/v1/lists/{name}", ID: "put-list", Summary: "Replace a list, or create it", Scope: httpapi.ScopeOperator,
				Codes: []wire.Code{wire.CodeConflict, wire.CodeRevision}, MaxBody: maxBytes, Description: putDescription, NoSideEffects: true,
			},
			Request:     httpapi.Body{Types: map[string]any{"text/plain": nil, "application/json": wire.ListPrefixesRequest{}}},
			Response:    httpapi.Body{Description: http.StatusText(http.StatusOK), Types: map[string]any{"application/json": wire.ListResult{}}},
			ReadTimeout: contentReadLimit, WriteTimeout: contentWriteLimit,
		}, putList),
		httpapi.Handle(httpapi.Operation{
			Method: http.MethodPatch, Path: "/v1/lists/{name}", ID: "patch-list", Summary: "Add and remove entries, or describe a list",
			Scope: httpapi.ScopeOperator,
			Codes: changing, MaxBody: maxPatchBytes,
		}, patchList),
		httpapi.Handle(httpapi.Operation{
			Method: http.MethodDelete, Path: "/v1/lists/{name}", ID: "delete-list", Summary: "Delete a list that no block uses",
			Scope: httpapi.ScopeOperator,
			Codes: changing, Status: http.StatusNoContent,
		}, deleteList),
		httpapi.Handle(httpapi.Operation{
			Method: http.MethodPut, Path: "/v1/lists/{name}/source", ID: "put-list-source",
			Summary: "Let the leader load a list from a file or a URL",
			Scope:   httpapi.ScopeAdmin, Codes: changing, Secret: true,
		}, putFeed),
		httpapi.Handle(httpapi.Operation{
			Method: http.MethodDelete, Path: "/v1/lists/{name}/source", ID: "delete-list-source", Summary: "Stop loading a list; its content stays",
			Scope: httpapi.ScopeAdmin, Codes: changing,
		}, deleteFeed),
	}
}

type listListsInput struct {
	httpapi.ReadInput
	httpapi.PageInput
}

type listListsOutput struct {
	httpapi.ReadHeaders
	Body wire.Page[wire.List]
}

func listLists(ctx context.Context, f httpapi.Fleet, in *listListsInput) (*listListsOutput, error) {
	v, h, err := f.Read(ctx, in.ReadInput)
	if err != nil {
		return nil, err
	}
	page, err := httpapi.Paginate(in.PageInput, "list", v.Lists, func(l *fsm.List) string { return l.Name },
		func(l *fsm.List) wire.List { return httpapi.ShowList(v, l) })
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
	httpapi.ReadInput
	ListInput
}

type getListOutput struct {
	httpapi.ReadHeaders
	ETag string `header:"ETag" doc:"Revision of the list, for If-Match"`
	Body wire.List
}

// find returns a list and its content, or the answer of the API if there is no such list.
func find(v *fsm.View, name string) (*fsm.List, fsm.PrefixSet, error) {
	l, set, ok := v.List(name)
	if !ok {
		p := httpapi.Refuse(wire.CodeNotFound, "there is no list %q", httpapi.Echo(name))
		p.Errors = []wire.FieldError{{Location: "path.name", Message: "is not the name of a list", Value: httpapi.Echo(name)}}
		return nil, set, p
	}
	return l, set, nil
}

func getList(ctx context.Context, f httpapi.Fleet, in *getListInput) (*getListOutput, error) {
	v, h, err := f.Read(ctx, in.ReadInput)
	if err != nil {
		return nil, err
	}
	l, _, err := find(v, in.Name)
	if err != nil {
		return nil, err
	}
	one := []wire.List{httpapi.ShowList(v, l)}
	addStatus(ctx, f, one)
	return &getListOutput{ReadHeaders: h, ETag: httpapi.ETag(l.Revision), Body: one[0]}, nil
}

type entriesInput struct {
	httpapi.ReadInput
	ListInput
	Within string `query:"within" maxLength:"64" doc:"Address or CIDR: only the entries that overlap it" example:"192.0.2.7"`
	Offset int    `query:"offset" minimum:"0" doc:"How many entries to skip"`
	Limit  int    `query:"limit" minimum:"0" doc:"The largest number of entries to return; 0 or missing: all"`
}

func listEntries(ctx context.Context, f httpapi.Fleet, in *entriesInput, w http.ResponseWriter, _ *http.Request) error {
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
		p, refused := httpapi.ParsePrefix("within", in.Within)
		if refused != nil {
			return httpapi.Refusal(refused, httpapi.Fields{"within": {Location: "query.within", Value: in.Within}})
		}
		entries = set.Within(p)
		if around, ok := set.Covering(p); ok {
			entries = slices.Values([]netip.Prefix{around})
		}
	}
	head := w.Header()
	head.Set("Content-Type", "text/plain; charset=utf-8")
	head.Set("ETag", httpapi.ETag(l.Revision))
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
	httpapi.WriteInput
	httpapi.MatchInput
	ListInput
}

type deleteListOutput struct{ httpapi.WriteHeaders }

func deleteList(ctx context.Context, f httpapi.Fleet, in *deleteListInput) (*deleteListOutput, error) {
	rev, err := in.Revision()
	if err != nil {
		return nil, err
	}
	if l, _, ok := f.View().List(in.Name); ok && l.Source != (fsm.ListSource{}) {
		if p := f.Needs(ctx, httpapi.ScopeAdmin, "to delete a list that is loaded from a source"); p != nil {
			return nil, p
		}
	}
	res, err := f.Propose(ctx, in.WriteInput, fsm.DeleteList{Name: in.Name, IfRevision: rev}, fields(in.Name, in.IfMatch))
	if err != nil {
		return nil, err
	}
	return &deleteListOutput{httpapi.Wrote(res, 0)}, nil
}

// fields says, for each field that the state machine may refuse, which part of the request has this field.
func fields(name, ifMatch string) httpapi.Fields {
	return httpapi.Fields{
		"name": {Location: "path.name", Value: name}, "if_revision": {Location: "header.If-Match", Value: ifMatch},
		"prefixes": {Location: "body"},
		"owner":    {Location: "body.owner"}, "note": {Location: "body.note"},
		"source.url": {Location: "body.url"}, "source.interval": {Location: "body.interval"}, "source.max_bytes": {Location: "body.max_bytes"},
		"source.column": {Location: "body.column"}, "source.header": {Location: "body.header"},
	}
}

// lost returns the error for a committed write whose result lacks the list.
func lost(res fsm.Result) error {
	return httpapi.Refuse(wire.CodeInternal, "the write was committed at index %d, but its result has no list", res.Index)
}
