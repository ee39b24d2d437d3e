//! The report: each measurement as it comes, and then the medians with their ratios.

use std::collections::BTreeMap;

#[derive(Debug, Clone, Copy)]
pub struct Throughput {
    pub mb_per_s: f64,
    /// The processor time of all brokers.
    pub cpu_s_per_gb: f64,
    pub client_cores: f64,
}

/// Milliseconds until the acknowledgement.
#[derive(Debug)]
pub struct Latency {
    pub p50: f64,
    pub p99: f64,
    pub p999: f64,
    /// The processor time of all brokers for each record.
    pub cpu_us: f64,
}

impl Latency {
    /// Sums up the milliseconds of all records, which have cost `cpu_seconds` together.
    pub fn of(mut times: Vec<f64>, cpu_seconds: f64) -> Latency {
        times.sort_by(f64::total_cmp);
        let [p50, p99, p999] = [500, 990, 999].map(|share| times[times.len() * share / 1_000]);
        Latency { p50, p99, p999, cpu_us: cpu_seconds * 1e6 / times.len() as f64 }
    }
}

/// The figures of one measurement, with their names. Products are compared by the first.
pub type Figures = Vec<(&'static str, f64)>;

/// The measurements of each load, by product.
#[derive(Default)]
pub struct Table(BTreeMap<&'static str, BTreeMap<String, Vec<Figures>>>);

impl Table {
    pub fn throughput(
        &mut self,
        load: &'static str,
        product: &str,
        measured: Throughput,
        bare: Throughput,
    ) {
        let figures = vec![
            ("MB/s", measured.mb_per_s),
            ("of the bare loops' speed", measured.mb_per_s / bare.mb_per_s),
            ("CPU s/GB", measured.cpu_s_per_gb),
            ("times the bare loops' CPU", measured.cpu_s_per_gb / bare.cpu_s_per_gb),
            // Together they tell whether the cores bind, and whose.
            ("cores of brokers", measured.cpu_s_per_gb * measured.mb_per_s / 1e3),
            ("of the client", measured.client_cores),
        ];
        self.add(load, product, figures);
    }

    pub fn latency(&mut self, load: &'static str, product: &str, measured: &Latency) {
        let figures = vec![
            ("ms p99", measured.p99),
            ("ms p50", measured.p50),
            ("ms p99.9", measured.p999),
            ("p99/p50", measured.p99 / measured.p50),
            ("CPU µs/record", measured.cpu_us),
        ];
        self.add(load, product, figures);
    }

    pub fn add(&mut self, load: &'static str, product: &str, figures: Figures) {
        println!("  {product}, {load}: {}", line(&figures));
        self.0.entry(load).or_default().entry(product.to_owned()).or_default().push(figures);
    }

    pub fn print(&self) {
        for (load, products) in &self.0 {
            println!("{load}: medians");
            let kafka = products.get("Kafka").map(|rounds| medians(rounds)[0]);
            for (product, rounds) in products {
                let figures = medians(rounds);
                let ratio = kafka.filter(|_| product != "Kafka").map(|(name, theirs)| {
                    format!("; {:.2} times Kafka's {name}", figures[0].1 / theirs)
                });
                println!("  {product}: {}{}", line(&figures), ratio.unwrap_or_default());
            }
        }
    }
}

fn medians(rounds: &[Figures]) -> Figures {
    let median = |index: usize| {
        let mut values: Vec<f64> = rounds.iter().map(|figures| figures[index].1).collect();
        values.sort_by(f64::total_cmp);
        (rounds[0][index].0, values[(values.len() - 1) / 2].midpoint(values[values.len() / 2]))
    };
    (0..rounds[0].len()).map(median).collect()
}

fn line(figures: &Figures) -> String {
    let figure = |(name, value): &(&str, f64)| {
        format!("{value:.*} {name}", if *value < 100.0 { 2 } else { 0 })
    };
    figures.iter().map(figure).collect::<Vec<String>>().join(", ")
}
