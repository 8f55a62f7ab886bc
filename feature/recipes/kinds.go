package recipes

import "github.com/palisade/palisade/internal/state/objects"

var kindRecipe = objects.Declare(objects.Spec[Recipe]{
	Name: "recipe", Feature: "recipes",
	Limit: 50, // more do not help in a dialog
	Formats: []objects.Format[Recipe]{
		{Since: 6, Lost: "recipes"},
		{Since: 9, Uses: func(r *Recipe) bool { return r.PublicOnly }}, // the page of an older node would ignore the option
	},
})
