package recipes

import "github.com/palisade/palisade/internal/state/objects"

var kindRecipe = objects.Declare(objects.Spec[Recipe]{
	Name: "recipe", Feature: "recipes",
	Limit: 50, // more do not help in a dialog
})
