// SPDX-License-Identifier: BSD-3-Clause
// Numbers, durations and times as text.

const threeDigits = new Intl.NumberFormat('en', {maximumSignificantDigits: 3});
const compact = new Intl.NumberFormat('en', {notation: 'compact', maximumSignificantDigits: 3});

export const count = n => n.toLocaleString('en');
export const plural = (n, noun) => `${count(n)} ${noun}${n === 1 ? '' : 's'}`;
export const short = n => compact.format(n < 1 ? Math.round(n * 100) / 100 : n);
export const sum = numbers => numbers.reduce((total, n) => total + n, 0);
export const sentence = text => text.charAt(0).toUpperCase() + text.slice(1).replace(/\.?$/, '.');

export function bytes(n) {
  return n < 2 ** 30 ? `${Math.round(n / 2 ** 20)} MiB` : `${threeDigits.format(n / 2 ** 30)} GiB`;
}

export function latency(microseconds) {
  if (microseconds === 0) return '0';
  if (microseconds < 999.5) return `${threeDigits.format(microseconds)} µs`;
  if (microseconds < 999_500) return `${threeDigits.format(microseconds / 1e3)} ms`;
  return `${threeDigits.format(microseconds / 1e6)} s`;
}

export function duration(milliseconds) {
  const seconds = Math.floor(milliseconds / 1000);
  const minutes = Math.floor(seconds / 60),
    hours = Math.floor(minutes / 60);
  if (seconds < 1) return '< 1 s';
  if (minutes < 1) return `${seconds} s`;
  if (hours < 1) return `${minutes} min`;
  return hours < 24
    ? `${hours} h ${minutes % 60} min`
    : `${Math.floor(hours / 24)} d ${hours % 24} h`;
}

/** Local time, with the date unless it is today. */
export function clock(epochMs) {
  const date = new Date(epochMs),
    time = date.toLocaleTimeString('en-GB');
  if (date.toDateString() === new Date().toDateString()) return time;
  return `${date.toLocaleDateString('en-GB', {day: 'numeric', month: 'short'})} ${time}`;
}

export function json(value) {
  return JSON.stringify(value, (_, v) => (typeof v === 'bigint' ? JSON.rawJSON(String(v)) : v), 2);
}
