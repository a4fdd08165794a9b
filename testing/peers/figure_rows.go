package main

// figureRows collects the rows of a table, each with one value per round. The zero value is empty.
type figureRows struct {
	titles []string // in the order of their first values
	values map[string][]float64
}

func (r *figureRows) add(title string, value float64) {
	if r.values == nil {
		r.values = map[string][]float64{}
	}
	if r.values[title] == nil {
		r.titles = append(r.titles, title)
	}
	r.values[title] = append(r.values[title], value)
	progress("%s: %s", title, number(value))
}

// summary returns the median and the range of a row, or "n/a" if it has no values.
func (r *figureRows) summary(title string) string {
	if len(r.values[title]) == 0 {
		return "n/a"
	}
	return medianAndRange(r.values[title])
}
