package image

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	v1 "github.com/google/go-containerregistry/pkg/v1"
)

func platformOf(config *v1.ConfigFile) v1.Platform {
	return v1.Platform{OS: config.OS, Architecture: config.Architecture, Variant: config.Variant}
}

// canRun reports whether a platform is Linux on this processor type. An empty value matches anything.
func canRun(p v1.Platform, arch string) bool {
	return (p.OS == "" || p.OS == "linux") && (arch == "" || p.Architecture == "" || p.Architecture == arch)
}

// variantLevel orders the variants of a processor type. It is 0 for the baseline, and higher for those that need newer processors.
func variantLevel(p v1.Platform) float64 {
	if p.Variant == "" || p.Variant == "v1" || p.Architecture == "arm64" && p.Variant == "v8" {
		return 0
	}
	level, err := strconv.ParseFloat(strings.TrimPrefix(p.Variant, "v"), 64)
	if err != nil {
		return math.Inf(1)
	}
	return level
}

// mostPortable keeps the image for the oldest CPUs of each architecture (amd64 rather than amd64/v3), because an app may move to any host.
func mostPortable(all []candidate) []candidate {
	return slices.DeleteFunc(slices.Clone(all), func(c candidate) bool {
		return slices.ContainsFunc(all, func(other candidate) bool {
			return other.platform.Architecture == c.platform.Architecture && variantLevel(other.platform) < variantLevel(c.platform)
		})
	})
}

func systemError(system string) error {
	return fmt.Errorf("this image is for %s; app hosts run Linux", system)
}

func processorError(imageArch, hostArch string) error {
	return fmt.Errorf("this image is for %s processors, and the app hosts have %s: build it with docker build --platform linux/%[2]s",
		imageArch, hostArch)
}
