package bench

import "slices"

// Distribution is a list of measurements in ascending order. Its methods panic if it is empty.
type Distribution[T ~int64 | ~float64] []T

// Sorted returns the distribution of values, and leaves values unchanged.
func Sorted[T ~int64 | ~float64](values []T) Distribution[T] {
	sorted := slices.Clone(values)
	slices.Sort(sorted)
	return sorted
}

// Min returns the smallest value.
func (d Distribution[T]) Min() T { return d[0] }

// Max returns the largest value.
func (d Distribution[T]) Max() T { return d[len(d)-1] }

// Percentile returns the value that follows the lowest percent of the values. It does not
// interpolate, and percent must be below 100.
func (d Distribution[T]) Percentile(percent int) T { return d[len(d)*percent/100] }

// Median returns the middle value, or the mean of the two middle values.
func (d Distribution[T]) Median() T { return (d[(len(d)-1)/2] + d[len(d)/2]) / 2 }
