//! `Debug` for types with fields that are secret, large, or not `Debug`.

/// Implements `Debug` with these fields alone.
///
/// ```
/// struct Login { name: &'static str, password: &'static str }
/// proto::debug_fields!(Login { name });
/// let login = Login { name: "maya", password: "hunter2" };
/// assert_eq!(format!("{login:?}"), "Login { name: \"maya\", .. }");
/// assert_eq!(login.password, "hunter2");
/// ```
#[macro_export]
macro_rules! debug_fields {
    ($name:ident $(<$life:lifetime>)? { $($field:ident),* }) => {
        impl ::std::fmt::Debug for $name $(<$life>)? {
            fn fmt(&self, f: &mut ::std::fmt::Formatter<'_>) -> ::std::fmt::Result {
                f.debug_struct(stringify!($name))$(.field(stringify!($field), &self.$field))*.finish_non_exhaustive()
            }
        }
    };
}
