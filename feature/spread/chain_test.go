package spread

import (
	"math"
	"math/rand/v2"
	"os"
	"strconv"
	"strings"
	"testing"
)

// recorded returns the loads in testdata/loads.txt. Each line has the load of one group of programs on a busy build machine, in percent of
// a core, in steps of about 1.5 s.
func recorded(t *testing.T) (out [][]float64) {
	t.Helper()
	b, err := os.ReadFile("testdata/loads.txt")
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(b)) {
		var load []float64
		for field := range strings.FieldsSeq(line) {
			v, err := strconv.ParseFloat(field, 64)
			if err != nil {
				t.Fatal(err)
			}
			load = append(load, v/100)
		}
		out = append(out, load)
	}
	return out
}

// generated returns the load of a core that is busy and idle in turn. busy and idle are the average lengths of these phases in steps.
func generated(r *rand.Rand, busy, idle float64) [][]float64 {
	out, on := make([]float64, 3000), false
	for i := range out {
		lasts, level := idle, 0.1
		if on {
			lasts = busy
		}
		if r.Float64() < 1/lasts {
			on = !on
		}
		if on {
			level = 0.9
		}
		out[i] = min(1, max(0, level+0.08*r.NormFloat64()))
	}
	return [][]float64{out}
}

// TestTheChainAgainstSimplerPredictors predicts the mean load until the next change of masks, and compares the errors (root mean square)
// with those of the last value and of the mean of as many steps. docs/guides/nodes.md has the figures.
func TestTheChainAgainstSimplerPredictors(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	for _, c := range []struct {
		name  string
		loads [][]float64
		worst float64 // the largest allowed error of the chain, as a multiple of that of the better simple predictor
	}{
		{"busy for 10 s each minute", generated(r, 2, 10), 0.8},
		{"busy for 1 minute in 5", generated(r, 12, 48), 0.9},
		{"busy for 10 minutes in 20", generated(r, 120, 120), 0.9},
		{"recorded", recorded(t), 1.05},
	} {
		var n, byChain, byLast, byMean float64
		for _, loads := range c.loads {
			var chain chain
			for i, load := range loads {
				chain.Add(load)
				if i < 10*turn || i+turn >= len(loads) {
					continue
				}
				measured := mean(loads[i+1 : i+1+turn])
				n++
				byChain += square(chain.Expect(turn) - measured)
				byLast += square(load - measured)
				byMean += square(mean(loads[i+1-turn:i+1]) - measured)
			}
		}
		t.Logf("%s: chain %.3f, last value %.3f, moving average %.3f", c.name, math.Sqrt(byChain/n), math.Sqrt(byLast/n), math.Sqrt(byMean/n))
		if ratio := math.Sqrt(byChain / min(byLast, byMean)); ratio > c.worst {
			t.Errorf("%s: the error is %.2f times that of a simpler predictor, want at most %.2f", c.name, ratio, c.worst)
		}
	}
}

func mean(v []float64) (sum float64) {
	for _, x := range v {
		sum += x / float64(len(v))
	}
	return sum
}

func TestANewChainExpectsNoChange(t *testing.T) {
	var c chain
	for _, load := range []float64{0.7, 0, 1} {
		c = chain{}
		c.Add(load)
		if got := c.Expect(turn); math.Abs(got-load) > 0.001 {
			t.Errorf("%g after %g", got, load)
		}
	}
}

func square(x float64) float64 { return x * x }
