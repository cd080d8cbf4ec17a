package driver

import "sort"

type omittedPage struct{ inJournal, inBase int64 }

// after returns the nth page behind this one, if all are neighbours in both files.
func (p omittedPage) after(n, pageSize int) omittedPage {
	const numberAndChecksum = 8
	return omittedPage{
		inJournal: p.inJournal + int64(n)*int64(pageSize+numberAndChecksum),
		inBase:    p.inBase + int64(n)*int64(pageSize),
	}
}

// omittedPages is a list that stores only the first of several neighbours. VACUUM would otherwise need memory for each page.
type omittedPages struct {
	pageSize, count int
	runs            []omittedRun
}

type omittedRun struct {
	omittedPage
	index int
}

func (o *omittedPages) runsBefore(index int) int {
	return sort.Search(len(o.runs), func(i int) bool { return o.runs[i].index >= index })
}

func (o *omittedPages) at(index int) omittedPage {
	run := o.runs[o.runsBefore(index+1)-1]
	return run.after(index-run.index, o.pageSize)
}

func (o *omittedPages) add(p omittedPage) {
	if o.count == 0 || o.at(o.count) != p {
		o.runs = append(o.runs, omittedRun{omittedPage: p, index: o.count})
	}
	o.count++
}

func (o *omittedPages) truncate(count int) {
	o.runs = o.runs[:o.runsBefore(count)]
	o.count = count
}

// before returns the number of pages that end at or before an offset in the journal.
func (o *omittedPages) before(offset int64) int {
	endsLater := func(i int) bool { return o.at(i).inJournal+int64(o.pageSize) > offset }
	if o.count == 0 || !endsLater(o.count-1) { // most writes append
		return o.count
	}
	return sort.Search(o.count, endsLater)
}
