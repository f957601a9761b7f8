package main

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"gonum.org/v1/plot"
	"gonum.org/v1/plot/plotter"
	"gonum.org/v1/plot/plotutil"
	"gonum.org/v1/plot/vg"
)

// chartFolder has the charts, beside the pages.
const chartFolder = "charts"

// chart shows some columns of a table as bars, a group for each row.
type chart struct {
	unit    string
	labels  []string    // of the rows
	columns []string    // their heads
	values  [][]float64 // by column, then by row
}

// chart adds a chart of the last table, for the columns with these numbers. The first so many columns
// name a row. A bar has the number that its cell begins with.
func (p *part) chart(unit string, naming int, columns ...int) {
	plain := strings.NewReplacer("*", "", "`", "")
	c := chart{unit: unit, values: make([][]float64, len(columns))}
	for _, column := range columns {
		c.columns = append(c.columns, plain.Replace(p.cells[0][column]))
	}
	for _, row := range p.cells[1:] {
		c.labels = append(c.labels, plain.Replace(strings.Join(row[:naming], ", ")))
		for i, column := range columns {
			var value float64
			_, _ = fmt.Sscanf(plain.Replace(row[column]), "%f", &value) // a cell without a number has no bar
			c.values[i] = append(c.values[i], value)
		}
	}
	p.charts = append(p.charts, c)
	p.say("![The table above as bars: %s](%s/%s)", unit, chartFolder, chartName(partMark, len(p.charts)))
}

// partMark stands for the name of a part until its page is written. It is printable, because
// the text also goes to the log.
const partMark = "{part}"

func chartName(part string, n int) string { return fmt.Sprintf("%s-%d.svg", part, n) }

// drawCharts writes the charts of a part into the folder of its page.
func (p *part) drawCharts(dir, name string) error {
	for i := range p.charts {
		if err := os.MkdirAll(filepath.Join(dir, chartFolder), 0o755); err != nil {
			return err
		}
		if err := p.charts[i].draw(filepath.Join(dir, chartFolder, chartName(name, i+1))); err != nil {
			return err
		}
	}
	return nil
}

// The sizes of a chart, in points.
const chartWidth, barWidth, barGap, axisHeight, legendLine = 560, 9, 10, 44, 14

func (c *chart) draw(file string) error {
	picture := plot.New()
	picture.X.Label.Text, picture.Legend.Top = c.unit, true
	grid := plotter.NewGrid()
	grid.Horizontal.Color = nil
	picture.Add(grid)
	for i, values := range c.values {
		slices.Reverse(values) // the first row is on top
		bars, err := plotter.NewBarChart(plotter.Values(values), barWidth)
		if err != nil {
			return err
		}
		bars.Horizontal, bars.Color, bars.LineStyle.Width = true, plotutil.Color(i+1), 0
		bars.Offset = vg.Length(len(c.values)-1-2*i) * barWidth / 2
		if picture.Add(bars); len(c.values) > 1 {
			picture.Legend.Add(c.columns[i], bars)
		}
	}
	slices.Reverse(c.labels)
	picture.NominalY(c.labels...)
	row, legend := float64(barGap+barWidth*len(c.values)), 0.0
	if len(c.values) > 1 {
		legend = float64(legendLine * len(c.values))
	}
	picture.Y.Min, picture.Y.Max = -0.5, float64(len(c.labels))-0.5+legend/row // the legend covers no bar
	return picture.Save(chartWidth, vg.Length(axisHeight+legend+row*float64(len(c.labels))), file)
}
