// Package recipes stores prepared blocks under names that users choose. The block dialog of the web page offers them.
package recipes

import (
	"context"
	"net/http"
	"strings"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/wire"
)

// Recipe fills in the block dialog. Times and ports are as somebody typed them: "tomorrow 9:00" means another day each time.
type Recipe struct {
	Name      string `json:"name" minLength:"1" maxLength:"60" example:"No SSH tonight"`
	Kind      string `json:"kind" enum:"drop,reject,limit,ports,redirect,gate"`
	Direction string `json:"direction" enum:"both,in,out"`
	Reason    string `json:"reason" minLength:"1" maxLength:"64"`
	Ports     string `json:"ports,omitempty" maxLength:"1000" example:"smtp, tcp/465"`
	Rate      string `json:"rate,omitempty" maxLength:"20"`
	RateUnit  string `json:"rate_unit,omitempty" enum:"mbit,kbit,pps"`
	Start     string `json:"start,omitempty" maxLength:"60" example:"tomorrow 9:00"`
	End       string `json:"end,omitempty" maxLength:"60" example:"1d"`

	PublicOnly bool `json:"public_only,omitempty" doc:"For the kinds ports and limit: spare private traffic"`
}

// ListedRecipe is a recipe with its id.
type ListedRecipe struct {
	ID string `json:"id"`
	Recipe
}

// Recipes is the body of GET /v1/recipes.
type Recipes struct {
	Items []ListedRecipe `json:"items" nullable:"false" doc:"Sorted by id"`
}

type deleteInput struct {
	api.WriteInput
	ID string `path:"id" maxLength:"255"`
}

// New returns the feature.
func New() feature.Feature {
	return feature.Feature{Name: "recipes", New: func(feature.Node) feature.Parts {
		return feature.Parts{Routes: []api.Route{
			api.Get(
				"/v1/recipes", "list-recipes", "List the recipes that users have added to the block dialog", api.ScopeInfrastructure, list,
			),
			api.Put("/v1/recipes/{id}", "put-recipe", "Create or replace a recipe", fsm.ScopeOperator, kindRecipe.Name(), check),
			api.Handle(api.Operation{
				Method: http.MethodDelete, Path: "/v1/recipes/{id}", ID: "delete-recipe", Summary: "Delete a recipe", Status: http.StatusNoContent,
				Scope: fsm.ScopeOperator, Codes: []wire.Code{wire.CodeNotFound, wire.CodeUpgrade},
			}, remove),
		}}
	}}
}

func list(_ context.Context, f api.Fleet, _ *struct{}) (*feature.Output[Recipes], error) {
	out := Recipes{Items: []ListedRecipe{}}
	for o, r := range kindRecipe.All(f.View()) {
		out.Items = append(out.Items, ListedRecipe{o.ID, r})
	}
	return &feature.Output[Recipes]{Body: out}, nil
}

func check(f api.Fleet, id string, r *Recipe) (string, error) {
	if strings.TrimSpace(r.Name) == "" {
		return "", api.RefuseField("body.name", r.Name, "is empty")
	}
	if r.Kind == string(fsm.Ports) && strings.TrimSpace(r.Ports) == "" {
		return "", api.RefuseField("body.ports", r.Ports, "names no port")
	}
	return id, nil
}

func remove(ctx context.Context, f api.Fleet, in *deleteInput) (*struct{}, error) {
	fields := api.Fields{"id": {Location: "path.id", Value: in.ID}}
	_, err := f.Propose(ctx, in.WriteInput, kindRecipe.Delete(in.ID, 0), fields)
	return nil, err
}
