//! Sets of completion indexes, written like `1,3-5`. They are kept as ranges, since a job may have 2^31 indexes.

use std::fmt;
use std::ops::Range;

/// Invariant: the ranges are sorted and not empty, and no two of them touch.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Indexes(Vec<Range<i32>>);

impl Indexes {
    /// Reads the indexes below `completions`; malformed parts are skipped.
    pub(super) fn parse(text: &str, completions: i32) -> Self {
        let range = |part: &str| {
            let (first, last) = part.split_once('-').unwrap_or((part, part));
            Some(first.parse().ok()?..last.parse::<i32>().ok()?.saturating_add(1).min(completions))
        };
        Self::of_ranges(text.split(',').filter_map(range))
    }

    fn of_ranges(ranges: impl Iterator<Item = Range<i32>>) -> Self {
        let mut ranges: Vec<_> = ranges.filter(|range| range.start < range.end).collect();
        ranges.sort_by_key(|range| range.start);
        ranges.dedup_by(|next, kept| {
            let touches = next.start <= kept.end;
            if touches {
                kept.end = kept.end.max(next.end);
            }
            touches
        });
        Self(ranges)
    }

    pub(super) fn with(&self, more: impl Iterator<Item = i32>) -> Self {
        let more = more.map(|index| index..index.saturating_add(1));
        Self::of_ranges(self.0.iter().cloned().chain(more))
    }

    pub(super) fn union(&self, other: &Self) -> Self {
        Self::of_ranges(self.0.iter().chain(&other.0).cloned())
    }

    pub(super) fn count(&self) -> i32 {
        self.0.iter().map(|range| range.end - range.start).sum()
    }

    pub(super) fn count_shared(&self, other: &Self) -> i32 {
        self.count() - (self.union(other).count() - other.count())
    }

    pub(super) fn contains(&self, index: i32) -> bool {
        let at = self.0.partition_point(|range| range.end <= index);
        self.0.get(at).is_some_and(|range| range.start <= index)
    }

    /// The indexes below `completions` that are not in the set, lowest first.
    pub(super) fn missing(&self, completions: i32) -> impl Iterator<Item = i32> {
        let starts = [0].into_iter().chain(self.0.iter().map(|range| range.end));
        let ends = self.0.iter().map(|range| range.start).chain([completions]);
        starts.zip(ends).flat_map(|(start, end)| start..end)
    }
}

impl fmt::Display for Indexes {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let parts = self.0.iter().map(|Range { start, end }| match end - start {
            1 => start.to_string(),
            2 => format!("{start},{}", end - 1),
            _ => format!("{start}-{}", end - 1),
        });
        f.write_str(&parts.collect::<Vec<_>>().join(","))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ranges_are_merged_and_cut_off_at_the_completions() {
        let indexes = Indexes::parse("0,x,-4,3,5-20,30", 8).with([1, 4].into_iter());
        assert_eq!(indexes.to_string(), "0,1,3-7");
        assert_eq!(indexes.missing(10).collect::<Vec<_>>(), [2, 8, 9]);
    }

    #[test]
    fn the_largest_set_does_not_overflow() {
        let all = Indexes::parse("0-2147483647", i32::MAX);
        assert_eq!(all.count_shared(&all), i32::MAX);
        assert_eq!(all.missing(i32::MAX).next(), None);
    }
}
