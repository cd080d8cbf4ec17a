// Package metrics counts durations, and writes the text format of Prometheus.
package metrics

import (
	"fmt"
	"io"
)

// Page collects series by their names, because the format needs those of one name together.
type Page struct {
	// Prefix begins each name.
	Prefix string
	// Labels are those of the next series, such as member="1",peer="2". They must not be empty.
	Labels string

	families []*family
}

type family struct {
	name string
	text []byte
}

func (p *Page) family(name, kind, help string) *family {
	name = p.Prefix + name
	for _, f := range p.families {
		if f.name == name {
			return f
		}
	}
	f := &family{name: name, text: fmt.Appendf(nil, "# HELP %s %s\n# TYPE %[1]s %[3]s\n", name, help, kind)}
	p.families = append(p.families, f)
	return f
}

func (f *family) add(suffix, labels string, value any) {
	f.text = fmt.Appendf(f.text, "%s%s{%s} %v\n", f.name, suffix, labels, value)
}

// Counter adds a number that only grows.
func (p *Page) Counter(name, help string, value any) {
	p.family(name, "counter", help).add("", p.Labels, value)
}

// Gauge adds a number that may rise and fall.
func (p *Page) Gauge(name, help string, value any) {
	p.family(name, "gauge", help).add("", p.Labels, value)
}

// Histogram adds a histogram, in seconds.
func (p *Page) Histogram(name, help string, h Histogram) {
	f := p.family(name, "histogram", help)
	for i, bound := range Bounds {
		f.add("_bucket", fmt.Sprintf(`%s,le="%v"`, p.Labels, bound.Seconds()), h.AtMost[i])
	}
	f.add("_bucket", p.Labels+`,le="+Inf"`, h.Count)
	f.add("_sum", p.Labels, h.Sum.Seconds())
	f.add("_count", p.Labels, h.Count)
}

// Write writes all series in one call.
func (p *Page) Write(w io.Writer) error {
	var text []byte
	for _, f := range p.families {
		text = append(text, f.text...)
	}
	_, err := w.Write(text)
	return err
}
