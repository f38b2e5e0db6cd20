export type Priority = 'critical' | 'high' | 'normal' | 'low'
