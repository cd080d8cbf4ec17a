package measure

import (
	"encoding/json"
	"io"
	"slices"
)

type document struct {
	Machine Machine `json:"machine"`
	Rounds  int     `json:"rounds"`
	Rows    []row   `json:"rows"`
	// Failures are the libraries that have failed in a case.
	Failures []failure `json:"failures,omitempty"`
}

type failure struct {
	Group   string `json:"group"`
	Case    string `json:"case"`
	Library string `json:"library"`
	Error   string `json:"error"`
}

type row struct {
	Group   string    `json:"group"`
	Case    string    `json:"case"`
	Library string    `json:"library"`
	Figure  string    `json:"figure"`
	Unit    string    `json:"unit,omitempty"`
	More    bool      `json:"more_is_better,omitempty"`
	Median  float64   `json:"median"`
	Min     float64   `json:"min"`
	Max     float64   `json:"max"`
	Values  []float64 `json:"values"`
	// Ratio is how many times better the first library is than the library of this row.
	Ratio float64 `json:"ratio,omitempty"`
}

// WriteJSON writes all figures, with the values of every round.
func WriteJSON(w io.Writer, m Machine, rounds int, results []Result) error {
	doc := document{Machine: m, Rounds: rounds}
	for _, r := range results {
		for i, side := range r.Sides {
			if side.Failure != "" {
				doc.Failures = append(doc.Failures, failure{r.Case.Group, r.Case.Name, side.Library, side.Failure})
			}
			for _, f := range side.Figures {
				line := row{
					Group: r.Case.Group, Case: r.Case.Name, Library: side.Library,
					Figure: f.Name, Unit: f.Unit, More: f.More,
					Median: f.Median(), Min: slices.Min(f.Values), Max: slices.Max(f.Values), Values: f.Values,
				}
				if ours := r.Sides[0].Series(f.Name); i > 0 && times(ours, &f) != "" {
					line.Ratio = Ratio(ours, &f)
				}
				doc.Rows = append(doc.Rows, line)
			}
		}
	}
	enc := json.NewEncoder(w)
	enc.SetIndent("", "  ")
	return enc.Encode(doc)
}
