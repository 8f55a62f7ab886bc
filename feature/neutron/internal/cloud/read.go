package cloud

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"reflect"
	"strconv"
	"strings"

	"github.com/gophercloud/gophercloud/v2"
)

const (
	pageSize = 1000
	maxItems = 500_000 // of one resource
)

// Read lists everything. It returns either a whole snapshot or an error.
func (c *Client) Read(ctx context.Context) (*Snapshot, error) { return c.read(ctx, false) }

// Check asks for one item of each resource, to see whether the credential may list it.
func (c *Client) Check(ctx context.Context) error {
	_, err := c.read(ctx, true)
	return err
}

func (c *Client) read(ctx context.Context, sample bool) (*Snapshot, error) {
	r := &round{client: c, sample: sample}
	// An object is read after those that refer to it, so that it is not missing if it was created during the round.
	s := &Snapshot{
		Ports:       list[Port](ctx, r, "ports", url.Values{}),
		FloatingIPs: list[FloatingIP](ctx, r, "floatingips", url.Values{}),
		Routers:     list[Router](ctx, r, "routers", url.Values{}),
		Subnets:     list[Subnet](ctx, r, "subnets", url.Values{}),
		SubnetPools: list[SubnetPool](ctx, r, "subnetpools", url.Values{"shared": {"true"}}),
		Policies:    list[Policy](ctx, r, "rbac-policies", url.Values{"target_tenant": {"*"}}),
	}
	if r.err != nil {
		return nil, r.err
	}
	return s, nil
}

// round stops at its first error.
type round struct {
	client *Client
	sample bool
	err    error
}

// list reads all pages of a resource, with the fields that T has.
func list[T any](ctx context.Context, r *round, resource string, query url.Values) (all []T) {
	for field := range reflect.TypeFor[T]().Fields() {
		query.Add("fields", field.Tag.Get("json"))
	}
	query.Set("limit", strconv.Itoa(pageSize))
	if r.sample {
		query.Set("limit", "1")
	}
	for seen := map[string]bool{}; r.err == nil; {
		var items []T
		marker, err := r.client.page(ctx, resource, query, &items)
		all = append(all, items...)
		switch {
		case len(seen) == 0 && withoutRouters(resource, err):
			return nil
		case err != nil:
			r.err = fmt.Errorf("list %s: %w", resource, shorten(err))
		case marker == "" || r.sample:
			return all
		case seen[marker] || len(all) > maxItems:
			r.err = fmt.Errorf("list %s: its pages repeat, or have more than %d items", resource, maxItems)
		}
		seen[marker] = true
		query.Set("marker", marker)
	}
	return nil
}

// withoutRouters reports whether an error only means that the cloud lacks the router plugin, as one with only provider networks does.
func withoutRouters(resource string, err error) bool {
	return (resource == "routers" || resource == "floatingips") && gophercloud.ResponseCodeIs(err, http.StatusNotFound)
}

// page decodes one page, and returns the marker of the next. It does not follow the link itself, because behind a proxy Neutron often
// names its internal address there.
func (c *Client) page(ctx context.Context, resource string, query url.Values, items any) (marker string, err error) {
	var body map[string]json.RawMessage
	//nolint:bodyclose // gophercloud closes it
	if _, err := c.network.Get(ctx, c.network.ServiceURL(resource)+"?"+query.Encode(), &body, nil); err != nil {
		return "", err
	}
	key := strings.ReplaceAll(resource, "-", "_")
	if err := json.Unmarshal(body[key], items); err != nil {
		return "", fmt.Errorf("the response has no readable list %q: %w", key, err)
	}
	var links []gophercloud.Link
	if data, paged := body[key+"_links"]; paged {
		if err := json.Unmarshal(data, &links); err != nil {
			return "", fmt.Errorf("the links of a page: %w", err)
		}
	}
	for _, link := range links {
		if link.Rel != "next" {
			continue
		}
		if u, err := url.Parse(link.Href); err == nil && u.Query().Get("marker") != "" {
			return u.Query().Get("marker"), nil
		}
		return "", errors.New("the link to the next page has no marker")
	}
	return "", nil
}
