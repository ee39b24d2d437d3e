//! Draws the view in a terminal. It uses only sixteen colours, so that it works over SSH too.

use ratatui::Frame;
use ratatui::layout::{Constraint, Layout, Rect};
use ratatui::style::{Color, Modifier, Style};
use ratatui::text::{Line, Span};
use ratatui::widgets::{Block, Borders, Paragraph, Row, Table};

use crate::watch::table::Cell;
use crate::watch::view::{Pane, View};
use ottla_protocol::own::describe_timeline::DescribedEvent;
use ottla_types::{Monotonic, TimestampMs};

/// From this number of columns on, groups are drawn beside the partitions.
const WIDE: u16 = 110;
/// The rows for a pane's title and its column names.
const HEAD: u16 = 2;
/// The most brokers that are shown, to leave room for the rest.
const MOST_BROKERS: u16 = 9;
/// The indentation of an event's second line: the width of its time.
const INDENT: usize = 14;

const FLASHING: Style = Style::new().fg(Color::Black).bg(Color::Yellow);
const HEADING: Style = Style::new().add_modifier(Modifier::BOLD);
const QUIET: Style = Style::new().fg(Color::DarkGray);
const WRONG: Style = Style::new().fg(Color::Red).add_modifier(Modifier::BOLD);

/// Draws the whole screen, and records how many rows fit into each pane.
pub fn draw(frame: &mut Frame<'_>, view: &mut View, now: Monotonic) {
    let rows = |count: usize| u16::try_from(count).unwrap_or(u16::MAX).max(1);
    let brokers = rows(view.brokers.len()).min(MOST_BROKERS) + HEAD;
    let layout = Layout::vertical([
        Constraint::Length(1),
        Constraint::Length(brokers),
        Constraint::Fill(3),
        Constraint::Fill(2),
        Constraint::Length(1),
    ]);
    let [top, brokers, middle, timeline, bottom] = layout.areas(frame.area());
    let [partitions, groups] = if middle.width >= WIDE {
        Layout::horizontal([Constraint::Fill(3), Constraint::Fill(2)]).spacing(2).areas(middle)
    } else {
        let groups = (rows(view.groups.len()) + HEAD).min(middle.height / 2);
        Layout::vertical([Constraint::Fill(1), Constraint::Length(groups)]).areas(middle)
    };
    frame.render_widget(summary(view), top);
    draw_brokers(frame, view, brokers, now);
    draw_partitions(frame, view, partitions, now);
    draw_groups(frame, view, groups, now);
    draw_timeline(frame, view, timeline);
    frame.render_widget(footer(view), bottom);
}

fn summary(view: &View) -> Line<'static> {
    if let Some(age) = view.age {
        let age = format!("  OUT OF DATE: no active controller heard for {} s", age.as_secs());
        let cluster = format!("  cluster {}", view.cluster_id);
        return Line::from_iter([
            Span::styled("ottla watch", HEADING),
            Span::styled(age, WRONG),
            Span::raw(cluster),
        ]);
    }
    if view.brokers.len() == 0 {
        let waiting = Span::raw("  waiting for the cluster's metadata");
        return Line::from_iter([Span::styled("ottla watch", HEADING), waiting]);
    }
    let controller = view.controller.map_or("none".to_owned(), |node| node.to_string());
    let mut spans = vec![
        Span::styled("ottla watch", HEADING),
        Span::raw(format!("  cluster {}  controller {controller}  ", view.cluster_id)),
    ];
    spans.push(match (view.offline, view.under_replicated) {
        (0, 0) => Span::raw("all partitions in sync"),
        (0, behind) => Span::styled(format!("{behind} under-replicated"), WRONG),
        (offline, behind) => {
            Span::styled(format!("{offline} WITHOUT A LEADER, {behind} under-replicated"), WRONG)
        }
    });
    Line::from(spans)
}

fn footer(view: &View) -> Line<'static> {
    if view.is_typing {
        return Line::from(format!("topics with: {}▏  Enter keeps it, Esc shows all", view.filter));
    }
    if let Some(trouble) = view.trouble.iter().flatten().next() {
        return Line::styled(trouble.clone(), WRONG);
    }
    let keys = "q quit  / filter topics  i internal topics  Tab next pane  ↑↓ PgUp PgDn scroll";
    match view.filter.as_str() {
        "" => Line::styled(keys, QUIET),
        filter => Line::from(format!("topics with '{filter}' (Esc shows all)  q quit")),
    }
}

/// The frame of a pane. The one that the arrow keys scroll is marked.
fn titled(title: String, is_focused: bool) -> Block<'static> {
    let (title, style) =
        if is_focused { (format!("▶ {title} "), HEADING) } else { (format!("{title} "), QUIET) };
    Block::new().borders(Borders::TOP).border_style(QUIET).title(Span::styled(title, style))
}

fn draw_brokers(frame: &mut Frame<'_>, view: &View, area: Rect, now: Monotonic) {
    let rows: Vec<Vec<Span<'_>>> = view
        .brokers
        .rows()
        .map(|(node, cells)| {
            let cells = cells.iter().map(|cell| {
                let style = if cell.text == "DOWN" { WRONG } else { Style::new() };
                span(cell, style, now)
            });
            std::iter::once(Span::raw(node.to_string())).chain(cells).collect()
        })
        .collect();
    let title = titled(format!("Brokers {}", view.brokers.len()), false);
    let names = ["ID", "ADDRESS", "STATE", "LEADS", "IN SYNC", "REPLICAS"];
    frame.render_widget(table(names, rows).block(title), area);
}

fn draw_partitions(frame: &mut Frame<'_>, view: &mut View, area: Rect, now: Monotonic) {
    let scrolled = fit(view, Pane::Partitions, area);
    let count = view.shown_partitions().count();
    let shown = view.shown_partitions().skip(scrolled).take(area.height.into());
    let rows = shown.map(|(partition, cells)| {
        let in_sync = cells.get(3).map_or(0, |isr| isr.text.split(',').count());
        let is_behind = cells.get(2).is_some_and(|all| all.text.split(',').count() > in_sync);
        let cells = cells.iter().enumerate().map(|(column, cell)| {
            let is_wrong = (column == 0 && cell.text == "none") || (column == 3 && is_behind);
            span(cell, if is_wrong { WRONG } else { Style::new() }, now)
        });
        std::iter::once(Span::raw(partition.to_string())).chain(cells).collect()
    });
    let title = titled(format!("Partitions {count}"), view.focus == Pane::Partitions);
    let names = ["PARTITION", "LEADER", "EPOCH", "REPLICAS", "ISR"];
    frame.render_widget(table(names, rows.collect()).block(title), area);
}

fn draw_groups(frame: &mut Frame<'_>, view: &mut View, area: Rect, now: Monotonic) {
    let scrolled = fit(view, Pane::Groups, area);
    let shown = view.groups.rows().skip(scrolled).take(area.height.into());
    let rows = shown.map(|(group, cells)| {
        let cells = cells.iter().map(|cell| span(cell, Style::new(), now));
        std::iter::once(Span::raw(group.as_str())).chain(cells).collect()
    });
    let title = titled(format!("Groups {}", view.groups.len()), view.focus == Pane::Groups);
    let names = ["GROUP", "STATE", "PARTITIONS", "LAG"];
    frame.render_widget(table(names, rows.collect()).block(title), area);
}

/// Draws the timeline, with the newest event at the bottom. Long sentences continue on the next
/// line.
fn draw_timeline(frame: &mut Frame<'_>, view: &mut View, area: Rect) {
    let title = titled("Timeline, UTC".to_owned(), view.focus == Pane::Timeline);
    let inside = title.inner(area);
    let height = usize::from(inside.height);
    view.heights.insert(Pane::Timeline, height);
    let scrolled = view.scrolled.get(&Pane::Timeline).copied().unwrap_or(0);
    let mut lines: Vec<Line<'_>> = Vec::new();
    for event in view.shown_events().skip(scrolled) {
        lines.extend(wrap_event(event, inside.width.into()).into_iter().rev().map(Line::from));
        if lines.len() >= height {
            break;
        }
    }
    lines.truncate(height);
    lines.reverse();
    frame.render_widget(Paragraph::new(lines).block(title), area);
}

/// Records how many rows fit into the pane, and returns its scroll position.
fn fit(view: &mut View, pane: Pane, area: Rect) -> usize {
    view.heights.insert(pane, area.height.saturating_sub(HEAD).into());
    view.scrolled.get(&pane).copied().unwrap_or(0)
}

fn span(cell: &Cell, style: Style, now: Monotonic) -> Span<'_> {
    Span::styled(cell.text.as_str(), if cell.is_flashing(now) { FLASHING } else { style })
}

/// Lays out a table with columns as wide as their contents.
fn table<'a, const N: usize>(names: [&'static str; N], rows: Vec<Vec<Span<'a>>>) -> Table<'a> {
    let widths = names.iter().enumerate().map(|(column, name)| {
        let cells = rows.iter().filter_map(|row| row.get(column)).map(Span::width);
        let widest = cells.max().unwrap_or(0).max(name.len());
        Constraint::Length(u16::try_from(widest).unwrap_or(u16::MAX))
    });
    let widths: Vec<Constraint> = widths.collect();
    let rows = rows.into_iter().map(Row::new);
    Table::new(rows, widths).column_spacing(2).header(Row::new(names).style(QUIET))
}

/// Wraps an event at `width` columns.
fn wrap_event(event: &DescribedEvent, width: usize) -> Vec<String> {
    let mut lines = vec![format!("{}  ", TimestampMs(event.facts.at_ms).time_of_day())];
    let mut used = INDENT;
    for word in event.sentence.split(' ') {
        let length = word.chars().count();
        if used > INDENT && used + 1 + length > width {
            lines.push(" ".repeat(INDENT));
            used = INDENT;
        }
        if let Some(line) = lines.last_mut() {
            if used > INDENT {
                line.push(' ');
                used += 1;
            }
            line.push_str(word);
            used += length;
        }
    }
    lines
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]
    use std::time::Duration;

    use ratatui::Terminal;
    use ratatui::backend::TestBackend;
    use ratatui::crossterm::event::{KeyCode, KeyEvent};

    use super::*;
    use crate::watch::poll::Polled;
    use crate::watch::view::tests::{at, counted, polled, view};

    /// Returns the text on the screen, and the parts that flash.
    fn picture(view: &mut View, now: Monotonic, size: (u16, u16)) -> (Vec<String>, String) {
        let mut terminal = Terminal::new(TestBackend::new(size.0, size.1)).unwrap();
        terminal.draw(|frame| draw(frame, view, now)).unwrap();
        let buffer = terminal.backend().buffer();
        let mut flashing = String::new();
        let lines = (0..size.1).map(|y| {
            let cells = (0..size.0).map(|x| &buffer[(x, y)]);
            flashing.extend(
                cells.clone().filter(|cell| cell.bg == Color::Yellow).map(|cell| cell.symbol()),
            );
            let line: String = cells.map(|cell| cell.symbol()).collect();
            line.trim_end().to_owned()
        });
        let lines = lines.collect();
        (lines, flashing)
    }

    #[test]
    fn first_frame_claims_nothing_about_partitions() {
        let (lines, _) = picture(&mut View::new(String::new()), at(0), (80, 24));
        assert_eq!(lines[0], "ottla watch  waiting for the cluster's metadata");
    }

    #[test]
    fn all_panes_fit_a_terminal_of_eighty_columns() {
        let mut view = view();
        let (lines, flashing) = picture(&mut view, at(0), (80, 24));
        for (line, start) in lines.iter().zip([
            "ottla watch  cluster c  controller 1  all partitions in sync",
            "Brokers 3 ─",
            "ID  ADDRESS  STATE  LEADS  IN SYNC  REPLICAS",
            "1   b1:9092  up     1      4        4",
            "2   b2:9092  up     2      4        4",
            "3   b3:9092  up     1      4        4",
            "▶ Partitions 3 ─",
            "PARTITION   LEADER  EPOCH  REPLICAS  ISR",
            "orders-0    1       0      1,2,3     1,2,3",
            "orders-1    2       0      1,2,3     1,2,3",
            "payments-0  3       0      1,2,3     1,2,3",
        ]) {
            assert!(line.starts_with(start), "{start}\n{lines:#?}");
        }
        let has = |text: &str| lines.iter().any(|line| line.starts_with(text));
        let group = format!("bar    Stable  3{}7", " ".repeat(11));
        assert!(has("Groups 1 ─") && has(&group), "{lines:#?}");
        assert!(has("12:03:04.530  orders-0: leader 1 → 3, because broker 1's"), "{lines:#?}");
        assert!(has("q quit"), "{lines:#?}");
        assert_eq!(flashing, "");
    }

    #[test]
    fn dead_broker_is_shown_as_down_and_flashes() {
        let mut view = view();
        view.update(at(1000), Ok(polled(&[2, 3])));
        let (lines, flashing) = picture(&mut view, at(1100), (130, 30));
        assert!(lines[0].ends_with("4 under-replicated"), "{lines:#?}");
        assert!(lines[3].starts_with("1   b1:9092  DOWN   0      0        4"), "{lines:#?}");
        assert!(flashing.starts_with("DOWN00"), "{flashing}");
        assert!(
            lines.iter().any(|line| line.starts_with("orders-0    2       1      1,2,3     2,3"))
        );
        assert_eq!(picture(&mut view, at(3000), (130, 30)).1, "", "it flashes for a moment");
    }

    #[test]
    fn tiny_terminals_are_drawn_without_a_panic() {
        let mut view = view();
        view.count(at(0), Ok(counted(50)));
        for size in [(1, 1), (10, 3), (80, 8), (300, 4), (20, 100)] {
            picture(&mut view, at(0), size);
        }
    }

    #[test]
    fn timeline_wraps_between_words() {
        let mut view = view();
        let event = view.events.pop_back().unwrap();
        for width in [0, 10, 30, 60, 200] {
            let lines = wrap_event(&event, width);
            let words = |text: &str| text.split_whitespace().map(str::to_owned).collect::<Vec<_>>();
            assert_eq!(words(&lines.join(" "))[1..], words(&event.sentence));
            let is_narrow = |line: &String| line.chars().count() <= width || words(line).len() <= 2;
            assert!(lines.iter().all(is_narrow), "{width}: {lines:#?}");
        }
    }

    #[test]
    fn header_shows_the_age_of_stale_metadata() {
        let mut view = view();
        view.update(
            at(1),
            Ok(Polled { age: Some(Duration::from_millis(12_300)), ..polled(&[1, 2, 3]) }),
        );
        let top = picture(&mut view, at(2), (80, 24)).0.swap_remove(0);
        assert!(top.contains("OUT OF DATE: no active controller heard for 12 s"), "{top}");
    }

    #[test]
    fn footer_shows_an_error_until_a_poll_succeeds() {
        use ottla_client::ClientFailure;
        let mut view = view();
        view.update(at(1), Err(ClientFailure::Unsupported("it")));
        let bottom = |view: &mut View| picture(view, at(2), (80, 24)).0.pop().unwrap();
        assert_eq!(bottom(&mut view), "the broker does not support it");
        view.press(KeyEvent::from(KeyCode::Char('/')));
        view.press(KeyEvent::from(KeyCode::Char('o')));
        assert!(bottom(&mut view).starts_with("topics with: o"));
        view.update(at(3), Ok(polled(&[1, 2, 3])));
        view.press(KeyEvent::from(KeyCode::Enter));
        assert!(bottom(&mut view).starts_with("topics with 'o' (Esc shows all)"));
    }
}
