// Command mutate is "make mutate". It makes conditions ignore one operand of && or ||, and lists the operands that no quick test misses.
// Its options are environment variables; test/README.md describes them.
package main

import (
	"context"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"os"
	"os/signal"
	"path"
	"slices"
	"syscall"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := run(ctx, os.Getenv, os.Stdout, os.Stderr)
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "mutate:", err)
		os.Exit(1)
	}
}

// run works on the module in the current directory. Survivors are not an error, because some mutants behave like the original.
func run(ctx context.Context, getenv func(string) string, out, progress io.Writer) error {
	o, err := readOptions(getenv)
	if err != nil {
		return err
	}
	operands, err := chooseOperands(ctx, o)
	if err != nil {
		return err
	}
	mutants := operands
	if len(o.only) == 0 {
		mutants = sample(operands, o.count, o.seed)
		printSample(out, operands, mutants, o.seed)
	}
	if len(mutants) > 0 {
		if err := testMutants(ctx, o, mutants, progress); err != nil {
			return err
		}
	}
	printSurvivors(out, mutants)
	return nil
}

// sample draws at most count operands, and keeps their order.
func sample(operands []*mutant, count int, seed uint64) []*mutant {
	drawn := rand.New(rand.NewPCG(seed, 0)).Perm(len(operands))[:min(count, len(operands))]
	slices.Sort(drawn)
	var mutants []*mutant
	for _, i := range drawn {
		mutants = append(mutants, operands[i])
	}
	return mutants
}

func printSample(out io.Writer, operands, mutants []*mutant, seed uint64) {
	fmt.Fprintf(out, "SEED=%d draws %d of %d operands\n", seed, len(mutants), len(operands))
	total, drawn := countByFolder(operands), countByFolder(mutants)
	for _, folder := range slices.Sorted(maps.Keys(total)) {
		fmt.Fprintf(out, "%5d of %4d in %s\n", drawn[folder], total[folder], folder)
	}
}

func countByFolder(mutants []*mutant) map[string]int {
	counts := map[string]int{}
	for _, m := range mutants {
		counts[path.Dir(m.file)]++
	}
	return counts
}

func printSurvivors(out io.Writer, mutants []*mutant) {
	caught := 0
	for _, m := range mutants {
		if m.caught.Load() {
			caught++
			continue
		}
		fmt.Fprintf(out, "\n%s: %s\n    without: %s\n", m, m.condition, m.operand)
		if test := m.reachedBy.Load(); test != nil {
			fmt.Fprintf(out, "    it is %t in %s, which passes anyway\n", m.decidingValue, *test)
		} else {
			fmt.Fprintf(out, "    it is never %t in a test\n", m.decidingValue)
		}
	}
	fmt.Fprintf(out, "\n%d of %d caught\n", caught, len(mutants))
}
