package recipes

import "github.com/palisade/palisade/internal/state/objects"

var _ = objects.Configure(objects.Section{
	Name: "recipes", Order: 70, Kind: &kindRecipe.Info, Put: "put-recipe", Delete: "delete-recipe",
})
