// Package metrics counts durations, and writes the text format of Prometheus.
package metrics

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"strconv"
)

// Family describes the series of one name.
type Family struct {
	// Type is "counter", "gauge" or "histogram".
	Name, Type, Help string
	// Labels names the labels that tell apart the series of one source.
	Labels []string
}

// Table lists families.
type Table []*Family

func (t *Table) add(f *Family) *Family {
	*t = append(*t, f)
	return f
}

// Counter adds a family of numbers that only grow.
func (t *Table) Counter(name, help string, labels ...string) *Family {
	return t.add(&Family{Name: name, Type: "counter", Help: help, Labels: labels})
}

// Gauge adds a family of numbers that may rise and fall.
func (t *Table) Gauge(name, help string, labels ...string) *Family {
	return t.add(&Family{Name: name, Type: "gauge", Help: help, Labels: labels})
}

// Histogram adds a family of histograms, in seconds.
func (t *Table) Histogram(name, help string) *Family {
	return t.add(&Family{Name: name, Type: "histogram", Help: help})
}

// Sample is the value of one series.
type Sample struct {
	Family *Family
	// Value is an integer, a float64 or a Histogram.
	Value any
	// Labels has the values for Family.Labels.
	Labels []string
	source string // Page.Labels
}

// Page collects samples.
type Page struct {
	// Labels name the source of the next samples, such as member="1",group="2". Write needs at least one.
	Labels  string
	Samples []Sample
}

// Add adds a sample.
func (p *Page) Add(f *Family, value any, labels ...string) {
	p.Samples = append(p.Samples, Sample{Family: f, Value: value, Labels: labels, source: p.Labels})
}

// Write writes all series in one call. Those of one name come together, as the format demands.
func (p *Page) Write(w io.Writer) error {
	if c, ok := w.(capture); ok {
		c.page.Samples = append(c.page.Samples, p.Samples...)
		return nil
	}
	var families []*Family
	samples := map[*Family][]*Sample{}
	for i := range p.Samples {
		s := &p.Samples[i]
		if samples[s.Family] == nil {
			families = append(families, s.Family)
		}
		samples[s.Family] = append(samples[s.Family], s)
	}
	var text bytes.Buffer
	for _, f := range families {
		fmt.Fprintf(&text, "# HELP %s %s\n# TYPE %[1]s %[3]s\n", f.Name, f.Help, f.Type)
		for _, s := range samples[f] {
			text.Write(s.appendText(text.AvailableBuffer()))
		}
	}
	_, err := w.Write(text.Bytes())
	return err
}

// boundLabels has the label le for each of the Bounds.
var boundLabels = func() (labels [len(Bounds)]string) {
	for i, bound := range Bounds {
		labels[i] = fmt.Sprintf(`,le="%v"`, bound.Seconds())
	}
	return labels
}()

func (s *Sample) appendText(text []byte) []byte {
	h, isHistogram := s.Value.(Histogram)
	if !isHistogram {
		return fmt.Appendln(s.appendSeries(text, "", ""), s.Value)
	}
	count := func(suffix, label string, n uint64) {
		text = append(strconv.AppendUint(s.appendSeries(text, suffix, label), n, 10), '\n')
	}
	for i, label := range boundLabels {
		count("_bucket", label, h.AtMost[i])
	}
	count("_bucket", `,le="+Inf"`, h.Count)
	text = fmt.Appendln(s.appendSeries(text, "_sum", ""), h.Sum.Seconds())
	count("_count", "", h.Count)
	return text
}

// appendSeries appends a line up to its value.
func (s *Sample) appendSeries(text []byte, suffix, lastLabel string) []byte {
	text = appendAll(text, s.Family.Name, suffix, "{", s.source)
	for i, name := range s.Family.Labels {
		text = strconv.AppendQuote(appendAll(text, ",", name, "="), s.Labels[i])
	}
	return appendAll(text, lastLabel, "} ")
}

func appendAll(text []byte, parts ...string) []byte {
	for _, part := range parts {
		text = append(text, part...)
	}
	return text
}

// Capture adds the samples of the pages that a function writes, without a detour through text.
func (p *Page) Capture(write func(io.Writer) error) error { return write(capture{p}) }

type capture struct{ page *Page }

func (capture) Write([]byte) (int, error) {
	return 0, errors.New("WritePrometheus wrote text of its own: it must pass its writer on to the library")
}
